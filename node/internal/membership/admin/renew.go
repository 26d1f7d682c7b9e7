package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// The swarm should start a new generation (see Service.Renew) when at most fewSlots roster slots
// are free, or after three quarters of the allowed changes of voters.
const fewSlots = member.MaxMembers / 16

// RenewalReason returns the reason why a new generation should start soon, or "" if there is none.
func RenewalReason(v *verified.View) string {
	switch changes := len(v.Chain); {
	case v.Order == nil || v.Roster == nil:
	case changes >= consensus.ChainLimit(v.Order.Level)*3/4:
		return fmt.Sprintf("the voters have changed %d times since the last bootstrap; after %d changes, lost voters can no longer be replaced", changes, consensus.ChainLimit(v.Order.Level))
	case slotsLeft(v.Roster) <= fewSlots && slices.ContainsFunc(v.Roster.Members, reclaimable):
		return fmt.Sprintf("the member list has space for only %d more members; revoked members keep their entries until the swarm is re-bootstrapped", slotsLeft(v.Roster))
	}
	return ""
}

// reclaimable reports whether starting a new generation with Renew would free the roster index of
// m.
func reclaimable(m member.Member) bool { return m.Revoked && !isFreeSlot(&m) && m.Index != 0 }

// Renew starts the next generation with the current voters. Renewal is needed because one
// generation allows only consensus.ChainLimit changes of voters. Renew also frees the roster indexes
// of revoked members.
//
// First, a quorum of voters must confirm that this node knows all their decisions. They give this
// confirmation to only one operator at a time. Otherwise two operators could each start the same
// generation, which would make every robot suspend updates.
func (ad *Service) Renew(ctx context.Context) error {
	if err := ad.requireDecidedRoster(ctx); err != nil {
		return err
	}
	return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		switch {
		case v.Order == nil:
			return fmt.Errorf("%w: the swarm is not bootstrapped yet; run: starling bootstrap", model.ErrRequest)
		case v.Order.Rollout != nil && v.Order.Rollout.Status < order.Finished:
			return fmt.Errorf("%w: rollout %d is in progress; wait for it to end or run \"starling rollback\", then try again", model.ErrRequest, v.Order.Rollout.ID)
		}
		v, err := ad.Voter.ConfirmNewest(ctx, v, false)
		if err != nil {
			return err
		}
		g := v.NextGenesis(v.Electorate.Voters, "renewed by the operator")
		if r := ad.Voter.Replica(); r != nil {
			g.Counters = r.State().Counters
		}
		if err := ad.writeGenesis(ctx, g, nil); err != nil {
			return err
		}
		return ad.freeSlots(ctx, ad.Cluster.View())
	})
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
			return fmt.Errorf("%w: the voters have not accepted the latest member list yet; try again when \"starling status\" shows no warnings", model.ErrRequest)
		}
	}
	return model.ErrNotReady
}
