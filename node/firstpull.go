package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// firstPull waits until this node knows the roster it stands in and the gossip
// key. A node that was in the swarm before knows both, unless its disk lost them.
func (n *Node) firstPull(ctx context.Context) error {
	for {
		v := n.keeper.View()
		if v.Trust != nil && v.Me() != nil && len(v.GossipKeys) > 0 {
			return nil
		}
		if v.Trust != nil && v.Roster != nil && len(v.GossipKeys) > 0 {
			return fmt.Errorf("%w: %s is no member of the swarm any more (revoked?); %s", ErrRefused, v.ID, n.wayBack())
		}
		pause := time.After(jitter(n.time.retry)) // from the start: an attempt that timed out has waited enough
		err := n.askAnybody(ctx)
		if v = n.keeper.View(); v.Me() != nil && len(v.GossipKeys) > 0 {
			continue
		}
		if err != nil {
			n.log.Warn("roster not here yet, trying again", "err", err)
			n.waitFor("documents of the swarm are missing here, and nobody gives them: the operator's node " + whyNot(err))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pause:
		}
	}
}

// waitFor says why this node does not take part yet.
func (n *Node) waitFor(why string) {
	n.waits.Store(&why)
	n.changed()
}

// waitsFor is what waitFor said last, or empty.
func (n *Node) waitsFor() string {
	if why := n.waits.Load(); why != nil {
		return *why
	}
	return ""
}

// askAnybody pulls from the operator's node where it was, then from members where they
// were, then from those near this machine, until this node can take part.
func (n *Node) askAnybody(ctx context.Context) error {
	type place struct {
		key  envelope.Key
		addr string
	}
	enough := func() bool {
		v := n.keeper.View()
		return ctx.Err() != nil || (v.Trust != nil && v.Me() != nil && len(v.GossipKeys) > 0)
	}
	var errs []error
	for _, addr := range n.member.Addrs {
		errs = append(errs, n.pull(ctx, n.member.Operator, addr))
	}
	keys := n.unverifiedKeys()
	var others []place
	for _, a := range n.addressBook.all() {
		others = append(others, place{keys[a.Member], net.JoinHostPort(a.Host, itoa(int(a.Bulk)))})
	}
	for i := 0; i < len(others) && !enough(); i++ {
		if p := others[i]; !p.key.IsZero() {
			errs = append(errs, n.pull(ctx, p.key, p.addr))
		}
	}
	if enough() {
		return nil
	}
	for _, near := range n.neighbours(ctx, n.member.Swarm) {
		key := keys[near.Member]
		if key.IsZero() {
			key = n.member.Operator // perhaps it is that one
		}
		if errs = append(errs, n.pull(ctx, key, near.bulk())); enough() {
			return nil
		}
	}
	return errors.Join(errs...)
}

// unverifiedKeys are those of members as far as any roster on the disk names them, also
// one that cannot be verified for want of trust metadata: whom to ask is a hint, and what
// they answer proves itself.
func (n *Node) unverifiedKeys() map[member.Index]envelope.Key {
	out := map[member.Index]envelope.Key{}
	add := func(data []byte) {
		e, err := envelope.Decode(data, envelope.Roster)
		var r member.Roster
		if err != nil || e.Open(member.RosterFormat, &r) != nil {
			return // damaged: others may not be
		}
		for _, m := range r.Members {
			if m.Index != n.member.Index && !m.Revoked {
				out[m.Index] = m.Key
			}
		}
	}
	if data, err := os.ReadFile(n.dir.Path("roster")); err == nil {
		add(data)
	}
	if len(out) > 0 {
		return out
	}
	all, err := n.docs.All(join.RosterDocument)
	if err != nil {
		n.log.Debug("no roster among the documents", "err", err)
	}
	for _, d := range all {
		if data, err := n.docs.Get(join.RosterDocument, d); err == nil {
			add(data)
		}
	}
	return out
}
