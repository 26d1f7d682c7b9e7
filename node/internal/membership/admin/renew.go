package admin

import (
	"context"
	"fmt"
	"sort"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/forecast"
	"github.com/starling-swarm/starling/node/internal/membership/rostermerge"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// fewSlots is the number of free roster slots at which a renewal is due, whatever the rate.
const fewSlots = member.MaxMembers / 16

// RenewalReason returns the reason why a new generation should start soon, or "" if there is none.
func RenewalReason(v *verified.View) string {
	if v.Order == nil || v.Roster == nil {
		return ""
	}
	if u := voterChanges(v); u.Due() {
		return u.String()
	}
	if u := rosterUsage(v); u.Added > 0 && (u.Soon() || u.Limit-u.Used <= fewSlots) {
		return u.String()
	}
	return ""
}

// generationAge returns the time since the last bootstrap.
func generationAge(v *verified.View) time.Duration {
	return v.Now().Sub(time.Unix(v.Genesis.Order.Time, 0))
}

func voterChanges(v *verified.View) forecast.Usage {
	since := v.Now().Add(-forecast.Window).Unix()
	older := sort.Search(len(v.Chain), func(i int) bool { return v.Chain[i].Order.Time > since })
	return forecast.Usage{
		What: "the number of voter changes since the last bootstrap", Effect: "lost voters can no longer be replaced",
		Used: int64(len(v.Chain)), Limit: int64(consensus.ChainLimit(v.Order.Level)),
		Added: int64(len(v.Chain) - older), Period: min(generationAge(v), forecast.Window),
	}
}

// rosterUsage counts the slots that are taken. Only revoked members count as growth, because a renewal
// frees no other slots. With many labels, the size of the document limits the slots.
func rosterUsage(v *verified.View) forecast.Usage {
	u := forecast.Usage{What: "the member list", Limit: member.MaxMembers, Period: generationAge(v)}
	for _, m := range v.Roster.Members {
		if !rostermerge.IsFree(m) {
			u.Used++
		}
		if reclaimable(m) {
			u.Added++
		}
	}
	if size := len(v.SealedRoster); size > 0 {
		u.Limit = min(u.Limit, int64(len(v.Roster.Members)*envelope.MaxBytes(envelope.Roster)/size))
	}
	u.Effect = fmt.Sprintf("no machine can join, although a re-bootstrap would free the entries of %s", human.Count(int(u.Added), "revoked member"))
	return u
}

// reclaimable reports whether starting a new generation with Renew would free the roster index of
// m.
func reclaimable(m member.Member) bool { return m.Revoked && !rostermerge.IsFree(m) && m.Index != 0 }

// Renew starts the next generation with the current voters. Renewal is needed because one
// generation allows only consensus.ChainLimit changes of voters. Renew also frees the roster indexes
// of revoked members.
//
// First, a quorum of voters must confirm that this node knows all their decisions. They give this
// confirmation to only one operator at a time. Otherwise two operators could each start the same
// generation, and the decisions in one of them would be discarded.
//
// From rollout.IntermittentLevel on, the new generation continues from the replicated state.
func (ad *Service) Renew(ctx context.Context) error {
	if err := ad.requireDecidedRoster(ctx); err != nil {
		return err
	}
	var carried *rollout.State
	err := ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order == nil:
			return fmt.Errorf("%w: the swarm is not bootstrapped yet; run: starling bootstrap", nodeerr.ErrRequest)
		case v.Order.Rollout != nil && v.Order.Rollout.Status < order.Finished:
			return errInProgress(v.Order.Rollout.ID)
		}
		v, err := ad.Voter.ConfirmNewest(ctx, v, false)
		if err != nil {
			return err
		}
		if carried, err = ad.stateToRenew(ctx, v); err != nil {
			return err
		}
		g := v.NextGenesis(v.Electorate.Voters, "renewed by the operator")
		if err := ad.enter(ctx, ad.transition(v, carried), g, nil); err != nil {
			return err
		}
		return ad.freeSlots(ctx, ad.Cluster.View())
	})
	if err != nil || carried == nil {
		return err
	}
	return ad.carrier().await(ctx)
}

func errInProgress(id uint64) error {
	return fmt.Errorf("%w: rollout %d is in progress; wait for it to end or run \"starling rollback\", then try again", nodeerr.ErrRequest, id)
}

// stateToRenew returns the state from which the next generation continues, or nil if the genesis holds
// all that can be kept. The state selects no revoked robot, because a new robot may get its slot.
func (ad *Service) stateToRenew(ctx context.Context, v *verified.View) (*rollout.State, error) {
	s, complete := ad.findState(ctx, v)
	switch {
	case s == nil && (!canCarry(v) || ad.awaitsCarry(ctx, v)):
		return nil, nil
	case s == nil, !complete && !ad.awaitsCarry(ctx, v):
		return nil, fmt.Errorf("%w: nothing was changed, because no voter has sent the swarm state; try again in a minute", nodeerr.ErrRequest)
	case !s.Rollout.Status.Final():
		return nil, errInProgress(s.Rollout.ID)
	case len(s.Beside) > 0:
		return nil, errInProgress(s.Beside[0].ID)
	}
	var revoked member.Set
	for _, m := range v.Roster.Members {
		if m.Revoked {
			revoked = revoked.With(int(m.Index))
		}
	}
	return s.Deselect(revoked), nil
}

// requireDecidedRoster waits until the voters have decided on the local roster, and fails on a
// timeout. Renew calls it first, so that the voters know of all revocations. Otherwise a member
// that was just revoked could keep voters from moving to the new generation.
func (ad *Service) requireDecidedRoster(ctx context.Context) error {
	const timeoutCalls = 6 // multiples of Timing.Call: one minute with profile lan
	timeout := time.NewTimer(timeoutCalls * ad.Cluster.Timing.Call)
	defer timeout.Stop()
	for ad.Cluster.IsReady() {
		v := ad.Cluster.View()
		if v.Order == nil || v.Order.Roster == v.RosterRef {
			return nil
		}
		select {
		case <-v.Superseded:
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return fmt.Errorf("%w: the voters have not accepted the latest member list yet; try again when \"starling status\" shows no warnings", nodeerr.ErrRequest)
		}
	}
	return nodeerr.ErrNotReady
}
