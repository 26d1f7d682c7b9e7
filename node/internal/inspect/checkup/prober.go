package checkup

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/freeze"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/osnet"
)

// A probeSet selects probes. The values are part of portsProtocol.
type probeSet uint

const (
	probeBulk probeSet = 1 << iota
	probeControl
	probeGossip
	probeFreeze
	probeMTU // of the bulk port
)

const (
	// maxAddresses limits how many addresses of one member are probed. A host dials no more.
	maxAddresses = 8
	// pingRetryInterval is the minimum time between two attempts to ping a member.
	pingRetryInterval = 250 * time.Millisecond
	// lossPings is the number of pings from which loss is estimated, one every lossPingInterval.
	lossPings        = 20
	lossPingInterval = 25 * time.Millisecond
)

// A Prober tests the ports of members. It uses only the addresses at which this node would dial
// those members anyway.
type Prober struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Transfer  *transfer.Service
}

// stepTimeout limits a set of probes, or the checks of a machine. It leaves time to respond to the
// member that has requested them.
func stepTimeout(t cluster.Timing) time.Duration { return min(2*t.Dial, t.Call*4/5) }

// probe runs the selected probes concurrently.
func (pr *Prober) probe(ctx context.Context, m *member.Member, set probeSet) (out model.CheckupPorts) {
	at, known := pr.Discovery.Book.Lookup(m.Index)
	host, err := netip.ParseAddr(at.Host)
	if !known || err != nil {
		return out
	}
	whole, cancel := context.WithTimeout(ctx, stepTimeout(pr.Cluster.Timing))
	defer cancel()
	ctx, cancel = context.WithTimeout(whole, pr.Cluster.Timing.Dial)
	defer cancel()
	var probes sync.WaitGroup
	start := func(which probeSet, f func()) {
		if set&which != 0 {
			probes.Go(f)
		}
	}
	start(probeBulk, func() {
		var addr string
		addr, out.Bulk = probeHost(ctx, pr.RPC.Bulk, m.Key, pr.Discovery.Resolve(m.Key, pace.Bulk))
		if out.Bulk == model.CheckupOK && set&probeMTU != 0 {
			out.FullPackets, out.MaxPacketBytes = probePacketSize(whole, pr.RPC.Bulk, addr)
		}
	})
	start(probeControl, func() {
		_, out.Control = probeHost(ctx, pr.RPC.Control, m.Key, pr.Discovery.Resolve(m.Key, pace.Control))
	})
	gossipAddr := netip.AddrPortFrom(host, at.Gossip).String()
	start(probeGossip, func() { out.GossipTCP = resultOf(pr.Cluster.Gossip.ProbeStreams(ctx, gossipAddr)) })
	start(probeGossip, func() { out.GossipUDP = pr.ping(ctx, m.Index, gossipAddr) })
	if _, real := pr.Discovery.Network.(osnet.OSNetwork); real { // the freeze service uses no other network
		start(probeFreeze, func() {
			out.Freeze = resultOf(freeze.Ping(ctx, pr.Cluster.Membership, pr.Cluster.PrivateKey, m.Key, netip.AddrPortFrom(host, at.Control)))
		})
	}
	probes.Wait()
	return out
}

// probeHost probes the addresses of one listener concurrently, and returns an address that works. If
// none does, the result is that of the first address.
func probeHost(ctx context.Context, h *p2p.Host, key envelope.Key, addrs []string) (string, model.CheckupResult) {
	if addrs = addrs[:min(len(addrs), maxAddresses)]; len(addrs) == 0 {
		return "", model.CheckupNoRoute
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make([]model.CheckupResult, len(addrs))
	var probes sync.WaitGroup
	for i, addr := range addrs {
		probes.Go(func() {
			if results[i] = resultOf(h.Probe(ctx, addr, key)); results[i] == model.CheckupOK {
				cancel()
			}
		})
	}
	probes.Wait()
	i := max(0, slices.Index(results, model.CheckupOK))
	return addrs[i], results[i]
}

// probePacketSize returns the values of Ports.FullPackets and Ports.MaxPacketBytes.
func probePacketSize(ctx context.Context, h *p2p.Host, addr string) (model.CheckupResult, uint16) {
	switch limit, err := h.ProbeMTU(ctx, addr); {
	case err != nil:
		return "", 0 // inconclusive, which the command reports as not checked
	case limit > 0:
		return model.CheckupTimeout, uint16(limit)
	}
	return model.CheckupOK, 0
}

// ping sends gossip pings until one gets a response or ctx ends.
func (pr *Prober) ping(ctx context.Context, i member.Index, addr string) model.CheckupResult {
	for {
		_, err := pr.Cluster.Gossip.PingMember(ctx, i, addr)
		if errors.Is(err, gossip.ErrNotRunning) {
			return ""
		}
		if err == nil || !async.Sleep(ctx, pingRetryInterval) {
			return resultOf(err)
		}
	}
}

// pingLoss returns the share of lossPings pings that get no response.
func (pr *Prober) pingLoss(ctx context.Context, i member.Index) float64 {
	at, _ := pr.Discovery.Book.Lookup(i) // a ping has just reached that address
	addr := net.JoinHostPort(at.Host, strconv.Itoa(int(at.Gossip)))
	var lost atomic.Int32
	var pings sync.WaitGroup
	for range lossPings {
		pings.Go(func() {
			if _, err := pr.Cluster.Gossip.PingMember(ctx, i, addr); err != nil {
				lost.Add(1)
			}
		})
		async.Sleep(ctx, lossPingInterval)
	}
	pings.Wait()
	return float64(lost.Load()) / lossPings
}

// excludes reports whether transfer.interfaces forbids every route to a member.
func (pr *Prober) excludes(key envelope.Key) bool {
	if len(pr.Transfer.Interfaces) == 0 {
		return false
	}
	routed := false
	for _, addr := range pr.Discovery.Resolve(key, pace.Bulk) {
		host, err := pr.Discovery.Network.Host(addr)
		local, invalid := netip.ParseAddr(host)
		if err != nil || invalid != nil {
			continue // the probes report an address without a route
		}
		if routed = true; pr.Transfer.AllowsAddress(local) {
			return false
		}
	}
	return routed
}

// dialedBy reports whether a member has opened one of its connections to this node.
func (pr *Prober) dialedBy(key envelope.Key) bool {
	return len(pr.RPC.Control.From(key))+len(pr.RPC.Bulk.From(key)) > 0
}
