package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/gossip/member"
)

// moveLeaveRounds is for how many gossip rounds a moving node announces that it has left its old
// address.
const moveLeaveRounds = 5

// Move changes this node's advertised IP address and port. Other members briefly see the node as
// dead, and then at the new address. Move returns immediately. An error wraps ErrConfig and changes
// nothing.
func (m *Membership) Move(addr string) error {
	to, err := parseAddrPort(addr)
	if err != nil || to.Addr().IsUnspecified() {
		return fmt.Errorf("%w: other members cannot reach %q", ErrConfig, addr)
	}
	if old := m.advertise.Swap(&to); *old != to {
		notify(m.moved)
		m.watchers.wake()
	}
	return nil
}

// Renumber changes this node's roster index. Like Move, it returns immediately.
func (m *Membership) Renumber(self member.Index) {
	if m.wanted.get() != self {
		m.wanted.set(self)
		notify(m.moved)
	}
}

// An ownIndex is this node's roster index. It is safe for concurrent use.
type ownIndex struct{ n atomic.Uint32 }

func (o *ownIndex) get() member.Index  { return member.Index(o.n.Load()) }
func (o *ownIndex) set(i member.Index) { o.n.Store(uint32(i)) }

func (m *Membership) self() member.Index { return m.table.self.get() }

// applyIndex switches to the index from Renumber, while no memberlist is running.
func (m *Membership) applyIndex() {
	if was, is := m.self(), m.wanted.get(); was != is {
		m.table.self.set(is)
		m.records.self.set(is)
		m.table.drop(was)
		m.records.forget(was)
		m.membersChanged()
	}
}

// runMemberlists keeps a memberlist running, and replaces it after each Move. A memberlist cannot
// change its address, and peers accept a new address only from a member that has left or is dead.
// While this node is relayed, its memberlist is cut off from the network and has no other members.
//
// A memberlist cannot change its timers either, so a change of the latency also replaces it. Other
// members do not notice that.
func (m *Membership) runMemberlists(ctx context.Context, t *transport, b *bridge, list *memberlist.Memberlist) error {
	for at, relayed, slow := *m.advertise.Load(), false, false; ; {
		if err := m.runMemberlist(ctx, list, at, relayed, slow); err != nil {
			return errors.Join(err, list.Shutdown())
		}
		if ctx.Err() != nil {
			b.mute.Store(true)
			return list.Shutdown()
		}
		leaves := m.hasMoved(at, relayed)
		if now := *m.advertise.Load(); now != at {
			at = now
			m.log.Info("switching to a new address", "addr", at)
		}
		if slow != m.latency.isHigh() {
			slow = !slow
			m.log.Info("adjusting the probe interval to the round-trip time", "slow", slow)
		}
		if leaves && !m.left.Load() {
			// If this is lost, peers detect the old address as dead, or resolveConflicts replaces it.
			if err := list.Leave(moveLeaveRounds * m.cfg.Profile.memberlist().GossipInterval); err != nil {
				m.log.Debug("cannot announce the new address to any member", "err", err)
			}
		}
		err := list.Shutdown()
		m.applyIndex()
		relayed = m.client.active()
		t.muted.Store(relayed)
		m.table.setRelayed(relayed, m.client.isMetered())
		if err == nil {
			list, err = m.create(t, b, slow)
		}
		if err != nil {
			return fmt.Errorf("gossip: restart memberlist: %w", err)
		}
		m.adoptRelayedRows() // the old memberlist may have changed the table
	}
}

// hasMoved reports whether the given address or relayed state, or this node's index, is outdated.
func (m *Membership) hasMoved(at netip.AddrPort, relayed bool) bool {
	return *m.advertise.Load() != at || m.client.active() != relayed || m.wanted.get() != m.self()
}

// runMemberlist runs the goroutines that use the given memberlist. It returns when ctx ends, or
// when the memberlist must be replaced.
func (m *Membership) runMemberlist(ctx context.Context, list *memberlist.Memberlist, at netip.AddrPort, relayed, slow bool) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.sendMeta(ctx, list) })
	if relayed {
		g.Go(func() error { return m.sweepPeriodically(ctx) })
	} else {
		g.Go(func() error { return m.forwardPointers(ctx, list) })
		g.Go(func() error { return m.rejoin(ctx, list) })
		g.Go(func() error { return m.meetNewcomers(ctx, list) })
		g.Go(func() error { return m.resolveConflicts(ctx, list) })
		g.Go(func() error { return m.answerQueries(ctx, list) })
		g.Go(func() error { return m.shareRecords(ctx, list) })
	}
	g.Go(func() error {
		defer end()
		for {
			holdEnds := m.client.holdEnds()
			if !m.left.Load() && (m.hasMoved(at, relayed) || slow != m.latency.isHigh()) { // ignore changes after Leave
				return nil
			}
			select {
			case <-m.moved:
			case <-holdEnds:
			case <-ctx.Done():
				return nil
			}
		}
	})
	return g.Wait()
}

// create starts a memberlist at the current address. slow selects the timers for long round trips.
func (m *Membership) create(t *transport, b *bridge, slow bool) (*memberlist.Memberlist, error) {
	at := *m.advertise.Load()
	c := m.cfg.Profile.memberlist()
	if slow {
		allowLongRoundTrips(m.cfg.Profile, c)
	}
	c.Name = strconv.Itoa(int(m.self()))
	c.Label = m.cfg.Swarm
	c.Keyring = m.keyring
	c.Transport = boundTransport{t, at}
	c.BindPort = int(at.Port())
	c.Logger = b.logger()
	d := &delegate{m}
	m.delegateMu.Lock()
	m.delegate = d
	m.delegateMu.Unlock()
	c.Delegate, c.Events, c.Conflict, c.Ping, c.Alive = d, d, d, d, d
	list, err := memberlist.Create(c)
	if err == nil {
		m.list.Store(list)
	}
	return list, err
}

// A boundTransport is one memberlist's view of the transport, with a fixed advertised address. The
// sockets outlive it.
type boundTransport struct {
	*transport
	at netip.AddrPort
}

var _ memberlist.Transport = boundTransport{}

// FinalAdvertiseAddr is part of memberlist.Transport.
func (s boundTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IP(s.at.Addr().AsSlice()), int(s.at.Port()), nil
}

// Shutdown is part of memberlist.Transport. It closes the streams but keeps the sockets open for
// the next memberlist.
func (s boundTransport) Shutdown() error { return s.closeStreams() }

// listed returns the members that the given memberlist considers alive, including this node. Just
// after a Move, the new memberlist has no peers yet, even if the member table shows some as alive.
func listed(list *memberlist.Memberlist) map[member.Index]bool {
	members := list.Members()
	out := make(map[member.Index]bool, len(members))
	for _, n := range members {
		if i, err := indexOf(n.Name); err == nil {
			out[i] = true
		}
	}
	return out
}
