package statecopy

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

const (
	format           = 1
	maxRequestBytes  = 64
	maxResponseBytes = rollout.MaxStateBytes + 64
)

var protocol = rpc.Method[request, response]{
	Name: "/starling/state/1", Format: format, MaxRequest: maxRequestBytes, MaxResponse: maxResponseBytes, Idempotent: true,
}

// errForged means that a member sent a state that the voters have not certified.
var errForged = errors.New("the swarm state does not match its certificate")

type request struct {
	Format uint          `cbor:"0,keyasint"`
	At     order.Pointer `cbor:"1,keyasint"`
	// IfSelected requests the state only if it has a selection for the requester.
	IfSelected bool `cbor:"2,keyasint"`
}

type response struct {
	Format uint   `cbor:"0,keyasint"`
	State  []byte `cbor:"1,keyasint"` // empty if IfSelected is not met
	// Pending is true if an open partial rollout includes the requester.
	Pending bool `cbor:"2,keyasint"`
}

// Protocols lists the protocols that the Copy serves.
func (c *Copy) Protocols() []rpc.Protocol {
	return []rpc.Protocol{protocol.Serve(c.handle)}
}

func (c *Copy) handle(_ context.Context, peer envelope.Key, q *request) (*response, error) {
	m, s := c.Cluster.View().Member(peer), c.State()
	if m == nil {
		return nil, nodeerr.ErrStranger
	}
	if !isAt(s, q.At) {
		var err error
		if s, err = c.fromReplica(q.At); err != nil {
			return nil, err
		}
	}
	a := response{Format: format, Pending: s.MaySelect(m.Index)}
	if !q.IfSelected || s.Selections.Includes(m.Index) {
		a.State = s.Encode()
	}
	return &a, nil
}

// download requests the state of v's order from the voters and operators' nodes that may be online.
// With ifSelected, the state is nil unless it has a selection for this robot. That response has no
// proof, so a compromised member can delay the robot until its next request.
func (c *Copy) download(ctx context.Context, v *verified.View, ifSelected bool) (s *rollout.State, pending bool, err error) {
	errs := []error{errMissing}
	for _, to := range c.sources(v) {
		if s, pending, err = c.request(ctx, v, to, ifSelected); err == nil {
			return s, pending, nil
		}
		errs = append(errs, err)
	}
	return nil, false, errors.Join(errs...)
}

// sources returns the voters and operators' nodes that may be online.
func (c *Copy) sources(v *verified.View) []envelope.Key {
	from := lists.Filter(v.OtherVoters(), c.Cluster.MayBeOnline)
	rand.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
	return append(from, slices.DeleteFunc(c.Cluster.OnlineOperators(v), func(k envelope.Key) bool { return v.Electorate.Seat(k) >= 0 })...)
}

func (c *Copy) request(ctx context.Context, v *verified.View, to envelope.Key, ifSelected bool) (s *rollout.State, pending bool, err error) {
	a, err := protocol.Call(ctx, c.RPC, to, request{format, v.Pointer(), ifSelected})
	if err != nil {
		return nil, false, err
	}
	return openResponse(a, v.Proven.Certificate, ifSelected)
}

// openResponse verifies the state in a response against the certificate.
func openResponse(a *response, cert *order.Certificate, mayBeEmpty bool) (s *rollout.State, pending bool, err error) {
	switch {
	case len(a.State) == 0 && mayBeEmpty:
		return nil, a.Pending, nil
	case manifest.Sum(a.State) != cert.Statement.State:
		return nil, false, errForged
	}
	s, err = rollout.DecodeState(a.State)
	return s, a.Pending, err
}
