package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/model"
)

// gossipPort is the default gossip port.
const gossipPort = 7946

// Reach joins the gossip through the member at the given address. The address is a host, optionally
// with its gossip port. One member is enough to find all others. Errors wrap nodeerr.ErrNotReady,
// nodeerr.ErrRequest or nodeerr.ErrNobodyThere.
func (ds *Service) Reach(ctx context.Context, address string) (*model.Reached, error) {
	if !ds.Cluster.IsReady() {
		return nil, nodeerr.ErrNotReady
	}
	host, at, err := resolveAddress(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("%w: address %q: %w", nodeerr.ErrRequest, address, err)
	}
	if ds.hasChoice() && ds.IsOwnAddress(at.String()) {
		return nil, fmt.Errorf("%w: %s is this machine's own address", nodeerr.ErrNobodyThere, at)
	}
	met := make(chan error, 1) // Meet has its own timeout and takes no context
	go func() { met <- ds.Cluster.Gossip.Meet(at.String()) }()
	contactErr := ds.contactGiven(ctx, host, at)
	select {
	case err = <-met:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if errors.Is(contactErr, errNotJoined) {
		return nil, fmt.Errorf("%w: %s %w", nodeerr.ErrNobodyThere, at, contactErr)
	}
	if contactErr == nil && err != nil { // it may have only just joined
		if err := ds.Cluster.Gossip.Meet(at.String()); err != nil {
			ds.Log.Debug("no gossip exchange with the member", "addr", at, "err", err)
		}
	}
	if contactErr == nil || errors.Is(err, gossip.ErrNotRunning) { // a relayed node runs no memberlist
		err = contactErr
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s %s", nodeerr.ErrNobodyThere, at, rpc.WhyUnreachable(err))
	}
	ds.reached.set(at.String())
	ds.RecheckAddress() // the route to that member may use another source address
	r := &model.Reached{Schema: model.ReachSchema, Address: at.String(), Alive: ds.Cluster.Gossip.Stats().Alive}
	r.Text = fmt.Sprintf("connected to %s; members online: %d", at, r.Alive)
	return r, nil
}

// reachedLife is how long the address of a successful Reach remains a hint.
const reachedLife = 10 * time.Minute

// A reachedAddress holds the gossip address of the last successful Reach. The member there may
// advertise a wrong address, so this may be the only address through which gossip can rejoin.
type reachedAddress struct {
	mu   sync.Mutex
	addr string
	at   time.Time
}

func (r *reachedAddress) set(addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addr, r.at = addr, time.Now()
}

// recent returns the address as a list, which is empty after reachedLife.
func (r *reachedAddress) recent() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.addr == "" || time.Since(r.at) > reachedLife {
		return nil
	}
	return []string{r.addr}
}

// resolveAddress resolves a host name or an IP address, with an optional port. It also returns the host.
func resolveAddress(ctx context.Context, address string) (string, netip.AddrPort, error) {
	host, port := strings.Trim(address, "[]"), uint16(gossipPort)
	if h, p, err := net.SplitHostPort(address); err == nil {
		number, err := strconv.ParseUint(p, 10, 16)
		if err != nil || number == 0 {
			return "", netip.AddrPort{}, fmt.Errorf("invalid port %q: expected a number from 1 to 65535", p)
		}
		host, port = h, uint16(number)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return host, netip.AddrPortFrom(ip.Unmap(), port), nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return "", netip.AddrPort{}, err
	}
	return host, netip.AddrPortFrom(ips[0].Unmap(), port), nil
}

// JoinNowProtocol asks a machine with an invite to send its join request over the requester's
// connection. Request and response are empty. It is for the first member of a swarm whose operator's
// node is behind NAT; later members join through a relay.
const JoinNowProtocol = "/starling/join-now/1"

// joinCalls limits the wait for such a machine, in units of Timing.Call.
const joinCalls = 2

var errNotJoined = errors.New("is waiting to join, but has not been admitted; run starling status on that machine to see why")

// letJoin connects to a non-member at a bulk address, and waits until it has joined and responds as a
// member. It returns nodeerr.ErrStranger unless the machine has an invite from this node.
func (ds *Service) letJoin(ctx context.Context, key envelope.Key, addr string) error {
	t := ds.Cluster.Timing
	ctx, cancel := context.WithTimeout(ctx, joinCalls*t.Call)
	defer cancel()
	if _, err := ds.RPC.Bulk.CallAt(ctx, addr, key, JoinNowProtocol, nil, 0); err != nil {
		ds.Log.Debug("no joining machine at the address", "addr", addr, "err", err)
		return nodeerr.ErrStranger
	}
	for async.Sleep(ctx, t.Retry/rpc.RedialShare) { // nothing announces that it has started
		if ds.Cluster.IsMember(key) && ds.Contact(ctx, key, addr) == nil {
			return nil
		}
	}
	return errNotJoined
}
