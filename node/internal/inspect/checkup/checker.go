package checkup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/diagnostics"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// A Checker measures the paths from this node to other members.
type Checker struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Inspector *diagnostics.Inspector
	Prober    *Prober
	Responder *Responder
	// RelayState describes this node's use of relays.
	RelayState func() network.RelayState
	Log        *slog.Logger
}

// Check measures this machine, and the path to the member id. If id is empty or names this node, it
// measures the paths to a sample of members. Errors wrap nodeerr.ErrNotReady or nodeerr.ErrNoMember.
func (ck *Checker) Check(ctx context.Context, id member.ID) (*model.Checkup, error) {
	v := ck.Cluster.ReadyView()
	if v == nil || v.Roster == nil {
		return nil, nodeerr.ErrNotReady
	}
	own, others := ck.Responder.describeSelf(v), ck.others(v)
	self := ck.self(v)
	self.UnconnectedVoters = namesOf(v, own.Unconnected)
	chosen, named := sample(others, self.Relays, sampleSize(ck.Cluster.Timing)), id != "" && id != v.ID
	if named {
		i := slices.IndexFunc(others, func(m model.CheckupMember) bool { return m.ID == id })
		if i < 0 {
			return nil, fmt.Errorf("%w: %q", nodeerr.ErrNoMember, id)
		}
		chosen = others[i : i+1]
	}

	out := &model.Checkup{Schema: model.CheckupSchema, Self: self, Others: len(others), Paths: make([]model.CheckupPath, len(chosen))}
	var checks sync.WaitGroup
	checks.Go(func() { out.Self.Machine = ck.Responder.Machine.check(ctx) })
	for i, peer := range chosen {
		checks.Go(func() { out.Paths[i] = ck.measure(ctx, v, self, peer, own.Freeze, named) })
	}
	checks.Wait()
	slices.SortFunc(out.Paths, func(a, b model.CheckupPath) int { return cmp.Compare(a.Peer.ID, b.Peer.ID) })
	return out, ctx.Err()
}

// measure checks one path. ownFreeze means that this machine runs the freeze service. If machine is
// set, the state of the peer's machine is requested too.
func (ck *Checker) measure(ctx context.Context, v *verified.View, self, peer model.CheckupMember, ownFreeze, machine bool) model.CheckupPath {
	m, p := v.Roster.ByID(peer.ID), model.CheckupPath{Peer: peer}
	set, udp := probeBulk|probeControl|probeMTU, !self.Relayed && !peer.Relayed // relays carry no UDP
	if udp {
		set |= probeGossip
	}
	var steps sync.WaitGroup
	steps.Go(func() {
		if p.Outbound = ck.Prober.probe(ctx, m, set); p.Outbound.GossipUDP == model.CheckupOK {
			p.PingLoss = new(ck.Prober.pingLoss(ctx, m.Index))
		}
	})
	var freeze model.CheckupResult
	if d := ck.describe(ctx, v, m, &p); d != nil {
		if d.Freeze && udp {
			steps.Go(func() { freeze = ck.Prober.probe(ctx, m, probeFreeze).Freeze })
		}
		if machine {
			steps.Go(func() { p.Peer.Machine = ck.requestMachine(ctx, m) })
		}
		inbound := set
		if ownFreeze && udp {
			inbound |= probeFreeze
		}
		p.Inbound = ck.probeInbound(ctx, m, inbound)
	}
	steps.Wait()
	p.Outbound.Freeze, p.Link = freeze, ck.Inspector.Link(v, m)
	return p
}

// describe requests a member's description and adds it to p. It returns nil if the request fails.
func (ck *Checker) describe(ctx context.Context, v *verified.View, m *member.Member, p *model.CheckupPath) *description {
	p.Dialed, p.ExcludedHere = ck.Prober.dialedBy(m.Key), ck.Prober.excludes(m.Key)
	ctx, cancel := context.WithTimeout(ctx, 2*ck.Cluster.Timing.Dial) // a direct dial, and then a relay
	defer cancel()
	sent := time.Now()
	d, err := describeProtocol.Call(ctx, ck.RPC, m.Key, describeRequest{messageFormat, false})
	if p.Request = requestResult(err); err != nil {
		ck.Log.Debug("checkup request failed", "member", m.ID, "err", err)
		return nil
	}
	p.ClockOffsetMillis = new(clockOffset(d.UnixMillis, sent.UnixMilli(), time.Now().UnixMilli()))
	p.ExcludedThere, p.Peer.UnconnectedVoters = d.Excluded, namesOf(v, d.Unconnected)
	if at, err := netip.ParseAddr(d.SeenAt); err == nil && ck.isForeign(at) {
		p.NATAddress = d.SeenAt
	}
	return d
}

// clockOffset returns the smallest offset that explains a peer's timestamp, which the peer took
// between the local times sent and received. A slow link therefore never looks like a wrong clock.
func clockOffset(peer, sent, received int64) int64 {
	return peer - min(max(peer, sent), received)
}

// isForeign reports whether this machine certainly does not have an address.
func (ck *Checker) isForeign(at netip.Addr) bool {
	mobile, ok := ck.Discovery.Network.(model.MobileNetwork)
	if !ok || at.IsLoopback() {
		return false
	}
	own, err := mobile.Addresses()
	return err == nil && !slices.Contains(own, at)
}

// probeInbound asks a member to probe this node. After an error, no port counts as checked.
func (ck *Checker) probeInbound(ctx context.Context, m *member.Member, set probeSet) model.CheckupPorts {
	r, err := portsProtocol.Call(ctx, ck.RPC, m.Key, portsRequest{messageFormat, set})
	if err != nil {
		ck.Log.Debug("inbound ports not checked", "member", m.ID, "err", err)
		return model.CheckupPorts{}
	}
	return r.Ports
}

// requestMachine returns the state of a member's machine, or nil if the member does not send it.
func (ck *Checker) requestMachine(ctx context.Context, m *member.Member) *model.CheckupMachine {
	d, err := describeProtocol.Call(ctx, ck.RPC, m.Key, describeRequest{messageFormat, true})
	if err != nil {
		ck.Log.Debug("machine not checked", "member", m.ID, "err", err)
		return nil
	}
	return d.Machine
}

// self describes this node.
func (ck *Checker) self(v *verified.View) model.CheckupMember {
	out := model.CheckupMember{ID: v.ID}
	if m := v.Me(); m != nil {
		out = ck.memberOf(v, m)
	}
	at, _ := ck.Discovery.Self(v) // without a network, the ports are still known
	out.Host, out.GossipPort, out.BulkPort, out.ControlPort, out.Online = ck.Discovery.Host(), at.Gossip, at.Bulk, at.Control, true
	out.Metered, out.RelayProblem = ck.Cluster.Metered.Load(), ck.RelayState().Problem
	return out
}

// others describes all other members, except revoked ones and spares that are offline, such as a CI job.
func (ck *Checker) others(v *verified.View) (out []model.CheckupMember) {
	for i := range v.Roster.Members {
		if m := &v.Roster.Members[i]; m.Index != v.Self && !m.Revoked && (!cluster.IsSpare(m) || ck.Cluster.MayBeOnline(m.Key)) {
			out = append(out, ck.memberOf(v, m))
		}
	}
	return out
}

// memberOf returns what this node knows about a member without a request.
func (ck *Checker) memberOf(v *verified.View, m *member.Member) model.CheckupMember {
	at, _ := ck.Discovery.Book.Lookup(m.Index) // zero if unknown
	g, known := ck.Cluster.Gossip.Lookup(m.Index)
	return model.CheckupMember{
		ID: m.ID, Role: m.Role.String(), Host: at.Host, Outside: ck.Discovery.Paths.Outside(m.Key), GossipPort: at.Gossip, BulkPort: at.Bulk, ControlPort: at.Control,
		Online: known && g.State <= gossip.Suspect, Voter: v.Electorate != nil && v.Electorate.Seat(m.Key) >= 0,
		Relayed: g.Relayed, Metered: g.Metered, Relays: namesOf(v, ck.Cluster.Gossip.Relays(m.Index)),
	}
}

func namesOf(v *verified.View, all []member.Index) (out []member.ID) {
	out = lists.Map(all, func(i member.Index) member.ID { return member.ID(v.NameOf(i)) })
	slices.Sort(out)
	return out
}

const (
	// maxSample limits the members of one checkup. Each costs about 20 KB, so a narrowband radio
	// uses narrowSample instead.
	maxSample, narrowSample = 12, 3
	// perKind is how many base stations, relayed members and offline members a sample prefers.
	perKind = 2
)

func sampleSize(t cluster.Timing) int {
	if t.Gossip == gossip.Narrow {
		return narrowSample
	}
	return maxSample
}

// sample selects at most size members: this node's relays, the voters, a few of each special kind,
// and random others. Offline laptops are normal, so they are selected only if no member is online.
func sample(all []model.CheckupMember, relays []member.ID, size int) (out []model.CheckupMember) {
	rest := slices.Clone(all)
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	pick := func(limit int, wanted func(model.CheckupMember) bool) {
		rest = slices.DeleteFunc(rest, func(m model.CheckupMember) bool {
			if limit == 0 || len(out) == size || !wanted(m) {
				return false
			}
			out, limit = append(out, m), limit-1
			return true
		})
	}
	pick(size, func(m model.CheckupMember) bool { return slices.Contains(relays, m.ID) })
	pick(size, func(m model.CheckupMember) bool { return m.Voter })
	pick(perKind, func(m model.CheckupMember) bool { return m.Online && m.Role == member.Base.String() })
	pick(perKind, func(m model.CheckupMember) bool { return m.Online && m.Relayed })
	pick(perKind, func(m model.CheckupMember) bool { return !m.Online && m.Role != member.Operator.String() })
	pick(size, func(m model.CheckupMember) bool { return m.Online && !m.Metered })
	if !slices.ContainsFunc(all, func(m model.CheckupMember) bool { return m.Online }) {
		pick(size, func(model.CheckupMember) bool { return true })
	}
	return out
}
