package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/text"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// settleTries is how often a roster is signed because other operators' came first.
const settleTries = 6

// changeRoster has sign make a roster, and make it again if another operator's node signs one at the same
// time and the swarm takes that. holds reports whether a roster has the change. Where the swarm decides nothing
// for the time of a call it returns nil, and a roster that gives way later is a warning.
func (ad *Service) changeRoster(ctx context.Context, sign func() error, holds func(*member.Roster) bool) error {
	for range settleTries {
		if err := sign(); err != nil {
			return err
		}
		if v := ad.awaitRoster(ctx); holds(v.Roster) {
			return nil
		}
	}
	return fmt.Errorf("%w: other operators change the members all the time; do it again", verified.ErrOvertaken)
}

// awaitRoster returns the view once the swarm has decided on its roster, if it has another operator's node.
func (ad *Service) awaitRoster(ctx context.Context) *verified.View {
	over := time.NewTimer(ad.Cluster.Timing.Call)
	defer over.Stop()
	for {
		v := ad.Cluster.View()
		if !hasColleague(v) || v.Order == nil || v.Order.Roster == v.RosterRef {
			return v
		}
		select {
		case <-v.Superseded:
		case <-over.C:
			return v
		case <-ctx.Done():
			return v
		}
	}
}

// hasColleague reports whether another node may sign rosters. One that gossip does not hear may reach the voters all the same.
func hasColleague(v *verified.View) bool {
	return slices.ContainsFunc(v.Roster.Members, func(m member.Member) bool {
		return m.Role == member.Operator && !m.Revoked && m.Index != v.Self && m.Labels[cluster.SpareLabel] == ""
	})
}

// freeName is the wished name, with a number if it is taken or no name.
func freeName(r *member.Roster, wish string) member.ID {
	if !manifest.ValidName(wish) {
		wish = "robot"
	}
	taken := func(id member.ID) bool {
		return slices.ContainsFunc(r.Members, func(m member.Member) bool { return m.ID == id })
	}
	if !taken(member.ID(wish)) {
		return member.ID(wish)
	}
	wish = text.Clip(wish, 27)
	for i := 2; ; i++ {
		if id := member.ID(wish + "-" + strconv.Itoa(i)); !taken(id) {
			return id
		}
	}
}

// SignRoster makes next the roster after the one in v, and keeps it.
func (ad *Service) SignRoster(ctx context.Context, v *verified.View, next *member.Roster) error {
	if next.Epoch, next.Previous = v.RosterRef.Epoch+1, v.RosterRef.Digest; next.Epoch == 0 {
		return errLastNumber
	}
	if err := errors.Join(next.Check(), envelope.Fits(envelope.Roster, next)); err != nil {
		return err
	}
	e := envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope(v.Swarm), next).Sign(ad.Signer())
	if err := ad.Cluster.Keeper.OfferLocal(ctx, &join.MetaReply{Roster: e.Encode()}); err != nil {
		return err
	}
	return ad.checkKept(e)
}

// checkKept reports that a roster which was just signed gave way to another one.
func (ad *Service) checkKept(e *envelope.Envelope) error {
	if ad.Cluster.View().RosterRef.Digest != e.Digest() {
		return fmt.Errorf("%w: its roster came first; do it again", verified.ErrOvertaken)
	}
	return nil
}

// SetLabels changes labels of a member in the next roster: an empty value takes a
// label away. The platform is the robot's own word and stays.
func (ad *Service) SetLabels(ctx context.Context, id member.ID, change map[string]string) error {
	return ad.changeRoster(ctx, func() error { return ad.labelOnce(ctx, id, change) }, func(r *member.Roster) bool {
		m := r.ByID(id)
		for k, val := range change {
			if m == nil || m.Labels[k] != val {
				return false
			}
		}
		return true
	})
}

func (ad *Service) labelOnce(ctx context.Context, id member.ID, change map[string]string) error {
	return ad.Do(ctx, func(ctx context.Context, v *verified.View) error {
		m := v.Roster.ByID(id)
		if m == nil {
			return fmt.Errorf("%w: %q", model.ErrNoMember, id)
		}
		labels := maps.Clone(m.Labels)
		if labels == nil {
			labels = map[string]string{}
		}
		for k, val := range change {
			switch {
			case k == member.PlatformLabel:
				return fmt.Errorf("%w: label %s is what the robot says of itself", model.ErrRequest, k)
			case val == "":
				delete(labels, k)
			default:
				labels[k] = val
			}
		}
		next := nextRoster(v.Roster)
		next.Members[m.Index].Labels = labels
		if err := next.Check(); err != nil {
			return fmt.Errorf("%w: %w", model.ErrRequest, err)
		}
		if err := ad.SignRoster(ctx, v, next); err != nil {
			return err
		}
		ad.History.Record(model.Event{Kind: "labels", Member: string(id), Text: fmt.Sprintf("%s is labelled %v", id, labels)})
		return nil
	})
}

// nextRoster is a copy whose members can be changed.
func nextRoster(r *member.Roster) *member.Roster {
	next := *r
	next.Members = append([]member.Member(nil), r.Members...)
	return &next
}
