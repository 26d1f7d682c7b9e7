package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/rpc"
)

// gossipPort is where members listen for gossip unless told otherwise.
const gossipPort = 7946

// Reached is what came of asking at an address.
type Reached struct {
	Schema  string `json:"schema"`
	Address string `json:"address"`
	Alive   int    `json:"alive"` // members within reach now, this one included
	Text    string `json:"text"`
}

// Reach asks the member at a host, or host:port of its gossip, who is there. One is enough
// to find everybody. Errors wrap ErrNotReady, ErrRequest or ErrNobodyThere.
func (ds *Service) Reach(ctx context.Context, address string) (*Reached, error) {
	if !ds.Cluster.IsReady() {
		return nil, model.ErrNotReady
	}
	at, err := lookUp(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("%w: address %q: %w", model.ErrRequest, address, err)
	}
	met := make(chan error, 1) // gossip has a limit of its own and takes no context
	go func() { met <- ds.Cluster.Gossip.Meet(at.String()) }()
	select {
	case err = <-met:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if errors.Is(err, gossip.ErrNobody) {
		return nil, fmt.Errorf("%w: %s %s", model.ErrNobodyThere, at, rpc.WhyUnreachable(err))
	}
	if err != nil {
		return nil, err
	}
	ds.RecheckAddress() // the way there may leave from another address
	r := &Reached{Schema: model.ReachSchema, Address: at.String(), Alive: ds.Cluster.Gossip.Stats().Alive}
	r.Text = fmt.Sprintf("%s answers; %d members are within reach now", at, r.Alive)
	return r, nil
}

// lookUp reads what a person typed: a name or an address, with or without a port.
func lookUp(ctx context.Context, address string) (netip.AddrPort, error) {
	host, port := strings.Trim(address, "[]"), uint16(gossipPort)
	if h, p, err := net.SplitHostPort(address); err == nil {
		number, err := strconv.ParseUint(p, 10, 16)
		if err != nil || number == 0 {
			return netip.AddrPort{}, fmt.Errorf("port %q is no number from 1 to 65535", p)
		}
		host, port = h, uint16(number)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(ip.Unmap(), port), nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.AddrPortFrom(ips[0].Unmap(), port), nil
}
