package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/gossip/member"
)

// moveLeaveRounds is for how many rounds of gossip a node that moves tells the others
// that it has left its old address.
const moveLeaveRounds = 5

// Move says that others reach this node at another address from now on, an IP address
// and port. They see it dead for a moment, and then at the new one. It returns at once;
// an error wraps ErrConfig and changes nothing.
func (m *Membership) Move(addr string) error {
	to, err := parseAddrPort(addr)
	if err != nil || to.Addr().IsUnspecified() {
		return fmt.Errorf("%w: others cannot reach %q", ErrConfig, addr)
	}
	if old := m.advertise.Swap(&to); *old != to {
		notify(m.moved)
	}
	return nil
}

// runMemberlists keeps a memberlist running, a new one after each Move: to memberlist an
// address is for life, and members believe another one only of somebody who has left or
// is dead.
func (m *Membership) runMemberlists(ctx context.Context, t *transport, b *bridge, list *memberlist.Memberlist) error {
	for at := *m.advertise.Load(); ; {
		if err := m.runMemberlist(ctx, list, at); err != nil {
			return errors.Join(err, list.Shutdown())
		}
		if ctx.Err() != nil {
			b.mute.Store(true)
			return list.Shutdown()
		}
		at = *m.advertise.Load()
		m.log.Info("moves to another address", "addr", at)
		if !m.left.Load() {
			// Nobody may hear it: then they find the old address dead.
			if err := list.Leave(moveLeaveRounds * m.cfg.Profile.memberlist().GossipInterval); err != nil {
				m.log.Debug("nobody told of the move", "err", err)
			}
		}
		err := list.Shutdown()
		if err == nil {
			list, err = m.create(t, b)
		}
		if err != nil {
			return fmt.Errorf("gossip: start memberlist anew: %w", err)
		}
	}
}

// runMemberlist runs what needs the list, until this node moves away from at or ctx ends.
func (m *Membership) runMemberlist(ctx context.Context, list *memberlist.Memberlist, at netip.AddrPort) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.sendMeta(ctx, list) })
	g.Go(func() error { return m.forwardPointers(ctx, list) })
	g.Go(func() error { return m.rejoin(ctx, list) })
	g.Go(func() error { return m.meetNewcomers(ctx, list) })
	g.Go(func() error { return m.resolveConflicts(ctx, list) })
	g.Go(func() error { return m.answerQueries(ctx, list) })
	g.Go(func() error {
		defer end()
		for *m.advertise.Load() == at || m.left.Load() { // who has said goodbye moves no more
			select {
			case <-m.moved:
			case <-ctx.Done():
				return nil
			}
		}
		return nil
	})
	return g.Wait()
}

// create starts a memberlist at the present address.
func (m *Membership) create(t *transport, b *bridge) (*memberlist.Memberlist, error) {
	at := *m.advertise.Load()
	c := m.cfg.Profile.memberlist()
	c.Name = strconv.Itoa(int(m.cfg.Self))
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

// A boundTransport is the transport as one memberlist has it: at one address. The sockets
// outlive it.
type boundTransport struct {
	*transport
	at netip.AddrPort
}

var _ memberlist.Transport = boundTransport{}

// FinalAdvertiseAddr is part of memberlist.Transport.
func (s boundTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IP(s.at.Addr().AsSlice()), int(s.at.Port()), nil
}

// Shutdown is part of memberlist.Transport. It ends the streams, and leaves the sockets
// to the next memberlist.
func (s boundTransport) Shutdown() error { return s.closeStreams() }

// listed are the members that list holds alive, self included: after a move it knows
// nobody yet, whatever the table says.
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
