package enrol

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/async"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/network"
	"github.com/starling-swarm/starling/node/internal/rpc"
	"github.com/starling-swarm/starling/node/join"
)

// FirstPull waits until this node knows the roster it stands in and the gossip
// key. A node that was in the swarm before knows both, unless its disk lost them.
func (jn *Joiner) FirstPull(ctx context.Context) error {
	for {
		v := jn.Cluster.View()
		if v.Trust != nil && v.Me() != nil && len(v.GossipKeys) > 0 {
			return nil
		}
		if v.Trust != nil && v.Roster != nil && len(v.GossipKeys) > 0 {
			return fmt.Errorf("%w: %s is no member of the swarm any more (revoked?); %s", model.ErrRefused, v.ID, model.RejoinHint(jn.Cluster.OperatorNode))
		}
		pause := time.After(async.Jitter(jn.Cluster.Timing.Retry)) // from the start: an attempt that timed out has waited enough
		err := jn.askAnybody(ctx)
		if v = jn.Cluster.View(); v.Me() != nil && len(v.GossipKeys) > 0 {
			continue
		}
		if err != nil {
			jn.Log.Warn("roster not here yet, trying again", "err", err)
			jn.setWaitReason("documents of the swarm are missing here, and nobody gives them: the operator's node " + rpc.WhyUnreachable(err))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pause:
		}
	}
}

// setWaitReason says why this node does not take part yet.
func (jn *Joiner) setWaitReason(why string) {
	jn.waitReason.Store(&why)
	jn.History.NotifyChange()
}

// WaitReason is what waitFor said last, or empty.
func (jn *Joiner) WaitReason() string {
	if why := jn.waitReason.Load(); why != nil {
		return *why
	}
	return ""
}

// askAnybody pulls from the operator's node where it was, then from members where they
// were, then from those near this machine, until this node can take part.
func (jn *Joiner) askAnybody(ctx context.Context) error {
	type place struct {
		key  envelope.Key
		addr string
	}
	enough := func() bool {
		v := jn.Cluster.View()
		return ctx.Err() != nil || (v.Trust != nil && v.Me() != nil && len(v.GossipKeys) > 0)
	}
	var errs []error
	for _, addr := range jn.Cluster.Membership.Addrs {
		errs = append(errs, jn.Syncer.Pull(ctx, jn.Cluster.Membership.Operator, addr))
	}
	keys := jn.unverifiedKeys()
	var others []place
	for _, a := range jn.Discovery.Book.All() {
		others = append(others, place{keys[a.Member], net.JoinHostPort(a.Host, strconv.Itoa(int(a.Bulk)))})
	}
	for i := 0; i < len(others) && !enough(); i++ {
		if p := others[i]; !p.key.IsZero() {
			errs = append(errs, jn.Syncer.Pull(ctx, p.key, p.addr))
		}
	}
	if enough() {
		return nil
	}
	for _, near := range jn.Discovery.Neighbours(ctx, jn.Cluster.Membership.Swarm) {
		key := keys[near.Member]
		if key.IsZero() {
			key = jn.Cluster.Membership.Operator // perhaps it is that one
		}
		if errs = append(errs, jn.Syncer.Pull(ctx, key, network.BulkAddr(near))); enough() {
			return nil
		}
	}
	return errors.Join(errs...)
}

// unverifiedKeys are those of members as far as any roster on the disk names them, also
// one that cannot be verified for want of trust metadata: whom to ask is a hint, and what
// they answer proves itself.
func (jn *Joiner) unverifiedKeys() map[member.Index]envelope.Key {
	out := map[member.Index]envelope.Key{}
	add := func(data []byte) {
		e, err := envelope.Decode(data, envelope.Roster)
		var r member.Roster
		if err != nil || e.Open(member.RosterFormat, &r) != nil {
			return // damaged: others may not be
		}
		for _, m := range r.Members {
			if m.Index != jn.Cluster.Membership.Index && !m.Revoked {
				out[m.Index] = m.Key
			}
		}
	}
	if data, err := os.ReadFile(jn.Cluster.Dir.Path("roster")); err == nil {
		add(data)
	}
	if len(out) > 0 {
		return out
	}
	all, err := jn.Cluster.Docs.All(join.RosterDocument)
	if err != nil {
		jn.Log.Debug("no roster among the documents", "err", err)
	}
	for _, d := range all {
		if data, err := jn.Cluster.Docs.Get(join.RosterDocument, d); err == nil {
			add(data)
		}
	}
	return out
}
