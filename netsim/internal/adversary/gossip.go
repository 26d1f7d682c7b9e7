package adversary

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
)

var gossipProfiles = map[string]gossip.Profile{"lan": gossip.LAN, "mesh": gossip.Mesh, "narrow": gossip.Narrow, "local": gossip.Local}

// joinGossip creates a gossip member at the machine's address. The argument as is the roster index
// that the member claims to have.
func (v *adversary) joinGossip(ctx context.Context, as member.Index) (*gossip.Membership, error) {
	packets, err := v.Host.ListenPacket(ctx, v.Node.Gossip)
	if err != nil {
		return nil, err
	}
	streams, err := v.Host.Listen(ctx, v.Node.Gossip)
	if err != nil {
		return nil, errors.Join(err, packets.Close())
	}
	return gossip.New(gossip.Config{
		Self: as, Swarm: v.View.Swarm, Keys: v.keys, Packets: packets, Streams: streams, Dial: v.Host.Dial,
		Advertise: v.Host.IP() + v.Node.Gossip, Profile: gossipProfiles[v.Node.Profile], Log: v.Node.Log,
		Seeds: v.peerAddresses, Meta: gossip.Meta{Bulk: port(v.Node.Bulk), Control: port(v.Node.Control), Level: 1},
	})
}

// peerAddresses returns the gossip addresses of all other machines.
func (v *adversary) peerAddresses() (list []string) {
	for _, p := range v.World.Peers() {
		if p.Name != v.Node.Name {
			list = append(list, p.Gossip)
		}
	}
	return list
}

func port(addr string) uint16 {
	a, err := net.ResolveTCPAddr("tcp", addr) // the address is numeric, so there is no DNS lookup
	if err != nil {
		return 0
	}
	return uint16(a.Port)
}

// impersonateFor is how long an adversary uses another member's identity before it leaves under
// that identity.
const impersonateFor = 3 * time.Second

// forgeMembership impersonates one member after another in the gossip. Each victim appears to
// change its address and then to leave.
func forgeMembership(ctx context.Context, v *adversary) error {
	var last error
	repeat(ctx, lieEvery, func() {
		if v.shouldLie() {
			if err := v.impersonate(ctx, v.pickVictim()); err != nil && ctx.Err() == nil {
				last = err
			}
		}
	})
	return last
}

// pickVictim returns a random other member.
func (v *adversary) pickVictim() member.Index {
	v.mu.Lock()
	defer v.mu.Unlock()
	n := len(v.View.Roster.Members)
	return member.Index((int(v.View.Self) + 1 + v.rng.IntN(max(n-1, 1))) % n)
}

// impersonate joins the gossip as another member and then leaves as that member.
func (v *adversary) impersonate(ctx context.Context, as member.Index) error {
	g, err := v.joinGossip(ctx, as)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- g.Run(ctx) }()
	if async.Sleep(ctx, impersonateFor) {
		bye, enough := context.WithTimeout(ctx, callTimeout)
		err = g.Leave(bye)
		enough()
	}
	cancel()
	return errors.Join(err, <-done)
}
