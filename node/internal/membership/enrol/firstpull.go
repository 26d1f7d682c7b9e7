package enrol

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
)

// FirstPull waits until this node has the trust metadata, the gossip key and a roster that lists
// this node. A node that joined earlier already has all three, unless they were lost from its disk.
//
// FirstPull also removes the stored invite, which a member does not need and which may admit others.
func (jn *Joiner) FirstPull(ctx context.Context) error {
	if err := statedir.Remove(jn.Cluster.Dir.Path(join.PendingInviteFile)); err != nil {
		jn.Log.Warn("cannot remove the used invite", "err", err)
	}
	for {
		v := jn.Cluster.View()
		if v.Trust != nil && v.Me() != nil && len(v.GossipKeys) > 0 {
			return nil
		}
		if v.Trust != nil && v.Roster != nil && len(v.GossipKeys) > 0 {
			return cause.Errorf(cause.Cause{Code: cause.JoinKeyRejected}, "%w: %s is no longer a member of the swarm, and was probably revoked; %s", nodeerr.ErrRefused, v.ID, wording.RejoinHint(jn.Cluster.OperatorNode))
		}
		pause := time.After(async.Jitter(jn.Cluster.Timing.Retry)) // start now, so that a timed-out attempt is retried at once
		err := jn.pullFromAnyMember(ctx)
		if v = jn.Cluster.View(); v.Me() != nil && len(v.GossipKeys) > 0 {
			continue
		}
		if err != nil {
			why := "cannot download the swarm's metadata from any member: the operator's node " + rpc.WhyUnreachable(err)
			jn.Log.Warn("cannot download the member list yet; retrying", "err", err, "explanation", why)
			jn.setWaitReason(why)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pause:
		}
	}
}

// setWaitReason records why this node is not ready yet.
func (jn *Joiner) setWaitReason(why string) {
	jn.waitReason.Store(&why)
	jn.History.NotifyChange()
}

// WaitReason returns the latest reason why this node is waiting to join or for metadata, or "".
func (jn *Joiner) WaitReason() string {
	if why := jn.waitReason.Load(); why != nil {
		return *why
	}
	return ""
}

// pullFromAnyMember pulls metadata until this node has enough to start. It tries the stored
// addresses of the operator's node, then the address book, then members on the local network.
func (jn *Joiner) pullFromAnyMember(ctx context.Context) error {
	enough := func() bool {
		v := jn.Cluster.View()
		return ctx.Err() != nil || (v.Trust != nil && v.Me() != nil && len(v.GossipKeys) > 0)
	}
	var errs []error
	for _, addr := range jn.Cluster.Membership.Addrs {
		errs = append(errs, jn.Syncer.Pull(ctx, jn.Cluster.Membership.Operator, addr))
	}
	keys := jn.unverifiedKeys()
	for _, a := range jn.Discovery.Book.All() {
		if key := keys[a.Member]; !key.IsZero() && !enough() {
			errs = append(errs, jn.Syncer.Pull(ctx, key, net.JoinHostPort(a.Host, strconv.Itoa(int(a.Bulk)))))
		}
	}
	if enough() {
		return nil
	}
	for _, near := range jn.Discovery.Neighbours(ctx, jn.Cluster.Membership.Swarm) {
		key := keys[near.Member]
		if key.IsZero() {
			key = jn.Cluster.Membership.Operator // the neighbour may be the operator's node
		}
		if errs = append(errs, jn.Syncer.Pull(ctx, key, network.BulkAddr(near))); enough() {
			return nil
		}
	}
	return errors.Join(errs...)
}

// unverifiedKeys returns the members' keys from any roster on disk, even if the roster cannot be
// verified because the trust metadata is missing. This is safe, because the keys only select the
// peers to pull from, and the responses are verified.
func (jn *Joiner) unverifiedKeys() map[member.Index]envelope.Key {
	out := map[member.Index]envelope.Key{}
	add := func(data []byte) {
		e, err := envelope.Decode(data, envelope.Roster)
		var r member.Roster
		if err != nil || e.Open(member.RosterFormat, &r) != nil {
			return // damaged; another roster may be intact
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
		jn.Log.Debug("the received documents contain no member list", "err", err)
	}
	for _, d := range all {
		if data, err := jn.Cluster.Docs.Get(join.RosterDocument, d); err == nil {
			add(data)
		}
	}
	return out
}
