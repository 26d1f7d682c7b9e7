package checkup

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/freeze"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// The messages of both protocols, which include Ports and Machine, never gain fields.
const (
	messageFormat   = 1
	maxMessageBytes = 2 << 10

	// probeInterval and probeBurst limit how often one member may request probes.
	probeInterval = 2 * time.Second
	probeBurst    = 10
)

// describeProtocol requests a member's clock, its connections and the state of its machine.
var describeProtocol = rpc.Method[describeRequest, description]{
	Name: "/starling/checkup/1", Format: messageFormat, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes,
	Idempotent: true, Check: checkDescription,
}

// portsProtocol asks a member to probe the requester. The request names no address, so it cannot
// direct traffic at another machine.
var portsProtocol = rpc.Method[portsRequest, portsResponse]{
	Name: "/starling/check-ports/1", Format: messageFormat, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes,
	Idempotent: true, Check: checkPorts,
}

type describeRequest struct {
	Format  uint `cbor:"0,keyasint"`
	Machine bool `cbor:"1,keyasint"` // ignored unless an operator's node sends it
}

// A description is the response to a describeRequest.
type description struct {
	Format      uint                  `cbor:"0,keyasint"`
	UnixMillis  int64                 `cbor:"1,keyasint"`
	SeenAt      string                `cbor:"2,keyasint"` // the source address of the requester's connection, or ""
	Excluded    bool                  `cbor:"3,keyasint"` // transfer.interfaces forbids images to the requester
	Freeze      bool                  `cbor:"4,keyasint"` // the freeze service is running
	Unconnected []member.Index        `cbor:"5,keyasint"` // see Member.UnconnectedVoters
	Machine     *model.CheckupMachine `cbor:"6,keyasint"`
}

type portsRequest struct {
	Format uint     `cbor:"0,keyasint"`
	Probes probeSet `cbor:"1,keyasint"`
}

// A portsResponse has no results if the requester has exceeded its rate limit.
type portsResponse struct {
	Format uint               `cbor:"0,keyasint"`
	Ports  model.CheckupPorts `cbor:"1,keyasint"`
}

// A Responder serves the checkups of other members.
type Responder struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Prober  *Prober
	Machine *MachineChecker

	mu       sync.Mutex                     // guards limiters
	limiters map[member.Index]*rate.Limiter // at most member.MaxMembers
}

// Protocols lists the protocols that the Responder serves.
func (rs *Responder) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		describeProtocol.Serve(rs.handleDescribe),
		portsProtocol.Serve(rs.handlePorts),
	}
}

func (rs *Responder) handleDescribe(ctx context.Context, peer envelope.Key, q *describeRequest) (*description, error) {
	d := rs.describeSelf(rs.Cluster.View())
	if q.Machine && rs.Cluster.IsPerson(peer) {
		done, err := rs.RPC.Inspections.Acquire(ctx, peer)
		if err != nil {
			return nil, err
		}
		defer done()
		d.Machine = rs.Machine.check(ctx)
	}
	if from := rs.RPC.Control.From(peer); len(from) > 0 {
		d.SeenAt = from[0].String()
	}
	d.Excluded, d.UnixMillis = rs.Prober.excludes(peer), time.Now().UnixMilli()
	return d, nil
}

// describeSelf returns the part of a description that does not depend on the requester.
func (rs *Responder) describeSelf(v *verified.View) *description {
	d := &description{Format: messageFormat, Freeze: freeze.ServiceRunning(rs.Cluster.Dir)}
	if !v.IsVoter() {
		return d
	}
	connected := rs.RPC.Control.Connected()
	for _, voter := range v.Electorate.Voters {
		g, known := rs.Cluster.Gossip.Lookup(voter.Member)
		direct := slices.Contains(connected, voter.Key) && !rs.RPC.Control.Relayed(voter.Key)
		if voter.Member != v.Self && known && g.State == gossip.Alive && !direct {
			d.Unconnected = append(d.Unconnected, voter.Member)
		}
	}
	return d
}

func (rs *Responder) handlePorts(ctx context.Context, peer envelope.Key, q *portsRequest) (*portsResponse, error) {
	m := rs.Cluster.View().Member(peer)
	if m == nil {
		return nil, nodeerr.ErrStranger
	}
	response := portsResponse{Format: messageFormat}
	if rs.allow(m.Index) {
		response.Ports = rs.Prober.probe(ctx, m, q.Probes)
	}
	return &response, nil
}

// allow reports whether a member's request for probes is within its rate limit.
func (rs *Responder) allow(i member.Index) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.limiters == nil {
		rs.limiters = map[member.Index]*rate.Limiter{}
	}
	if rs.limiters[i] == nil {
		rs.limiters[i] = rate.NewLimiter(rate.Every(probeInterval), probeBurst)
	}
	return rs.limiters[i].Allow()
}

func checkDescription(d *description) error {
	if at, err := netip.ParseAddr(d.SeenAt); d.SeenAt != "" && (err != nil || at.Zone() != "") || len(d.Unconnected) > order.MaxVoters {
		return canonical.ErrMalformed
	}
	if d.Machine != nil {
		bound(d.Machine)
	}
	return nil
}

func checkPorts(r *portsResponse) error {
	p := r.Ports
	for _, result := range []model.CheckupResult{p.GossipUDP, p.GossipTCP, p.Bulk, p.Control, p.Freeze, p.FullPackets} {
		if result != "" && result != model.CheckupOK && !result.Failed() {
			return canonical.ErrMalformed
		}
	}
	return nil
}

// requestResult classifies the error of a request.
func requestResult(err error) model.CheckupResult {
	switch {
	case errors.Is(err, p2p.ErrRefused):
		return model.CheckupUnsupported
	case errors.Is(err, rpc.ErrRateLimited), errors.Is(err, p2p.ErrBusy):
		return model.CheckupRateLimited
	}
	return resultOf(err)
}
