// Package receipts lets operators' nodes and base stations request from each other the list of alerts
// that they have delivered. They also request each member's warnings about itself. The package
// only transports both; package notifier interprets them.
package receipts

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/model"
)

const (
	format = 1
	// Max limits the receipts in a response. Further alerts may be delivered twice.
	Max = 1024

	maxRequestBytes  = 128
	maxResponseBytes = Max*32 + 64
)

// protocol is refused by older builds. The caller then sends its alert.
var protocol = rpc.Method[request, List]{
	Name: "/starling/receipts/1", Format: format, MaxRequest: maxRequestBytes, MaxResponse: maxResponseBytes, Idempotent: true,
}

// A Token is a keyed hash. Only nodes with the same webhook can compute it, so it neither reveals the
// webhook's URL nor can be forged without it.
type Token [16]byte

// A Receipt states that a node has delivered the start or the end of one alert.
type Receipt struct {
	_         struct{} `cbor:",toarray"`
	Token     Token
	AgeMillis uint64 // an age, because the clocks of members differ
}

// A List holds a node's receipts for one alert rule.
type List struct {
	Format uint `cbor:"0,keyasint"`
	// Sender identifies the rule and the webhook. It is zero if the node does not send that rule.
	Sender   Token     `cbor:"1,keyasint"`
	Receipts []Receipt `cbor:"2,keyasint,omitempty"`
}

type request struct {
	Format uint   `cbor:"0,keyasint"`
	Rule   string `cbor:"1,keyasint"`
}

// Peers is a node's access to the receipts of other members.
type Peers interface {
	// Serve sets the function that responds to other members. It must not block.
	Serve(func(rule string) List)
	// Query requests a member's receipts for a rule.
	Query(ctx context.Context, id member.ID, rule string) (List, error)
	// Warnings requests a member's warnings about its own machine.
	Warnings(ctx context.Context, id member.ID) ([]model.Warning, error)
}

// An Exchange implements Peers. It is safe for concurrent use.
type Exchange struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	// OwnWarnings returns this node's warnings about its own machine.
	OwnWarnings func() []model.Warning
	source      atomic.Pointer[func(rule string) List]
}

// Protocols lists the protocols that the Exchange serves.
func (x *Exchange) Protocols() []rpc.Protocol {
	return []rpc.Protocol{protocol.Serve(x.handle), {Name: warningsProtocol, Idempotent: true, Handler: x.handleWarnings}}
}

// Serve implements Peers.
func (x *Exchange) Serve(source func(rule string) List) { x.source.Store(&source) }

func (x *Exchange) handle(_ context.Context, peer envelope.Key, q *request) (*List, error) {
	if m := x.Cluster.View().Member(peer); m == nil || m.Role == member.Robot {
		return nil, fmt.Errorf("%w: only operators' nodes and base stations may read alert receipts", nodeerr.ErrStranger)
	}
	var l List
	if source := x.source.Load(); source != nil {
		l = (*source)(q.Rule)
	}
	l.Format, l.Receipts = format, l.Receipts[:min(len(l.Receipts), Max)]
	return &l, nil
}

// Query implements Peers.
func (x *Exchange) Query(ctx context.Context, id member.ID, rule string) (List, error) {
	m, err := x.RPC.Member(id)
	if err != nil {
		return List{}, err
	}
	l, err := protocol.Call(ctx, x.RPC, m.Key, request{format, rule})
	if err != nil {
		return List{}, fmt.Errorf("request alert receipts from %s: %w", id, err)
	}
	return *l, nil
}

const (
	// warningsProtocol is refused by older builds. The request is empty.
	warningsProtocol = "/starling/warnings/1"
	// maxWarnings limits a response; the least severe warnings are omitted. Longer texts are shortened.
	maxWarnings      = 12
	maxWarningText   = 500
	maxWarningsBytes = maxWarnings * (2*maxWarningText + 128)
)

type warningList struct {
	Format   uint      `cbor:"0,keyasint"`
	Warnings []warning `cbor:"1,keyasint,omitempty"`
}

type warning struct {
	_                struct{} `cbor:",toarray"`
	Code, Text, Next string
}

// handleWarnings responds with this node's warnings. Their texts may quote its configuration, so a base
// station receives only the codes.
func (x *Exchange) handleWarnings(_ context.Context, peer envelope.Key, _ []byte) ([]byte, error) {
	if m := x.Cluster.View().Member(peer); m == nil || m.Role == member.Robot {
		return nil, fmt.Errorf("%w: only operators' nodes and base stations may read a member's warnings", nodeerr.ErrStranger)
	}
	all, l := x.OwnWarnings(), warningList{Format: format}
	for _, w := range all[:min(len(all), maxWarnings)] {
		if !x.Cluster.IsPerson(peer) {
			w.Text, w.Next = "", ""
		}
		l.Warnings = append(l.Warnings, warning{Code: w.Code, Text: human.OneLine(w.Text, maxWarningText), Next: human.OneLine(w.Next, maxWarningText)})
	}
	return canonical.Encode(&l), nil
}

// Warnings implements Peers.
func (x *Exchange) Warnings(ctx context.Context, id member.ID) (out []model.Warning, err error) {
	m, err := x.RPC.Member(id)
	if err != nil {
		return nil, err
	}
	var l warningList
	data, err := x.RPC.Call(ctx, m.Key, warningsProtocol, nil, maxWarningsBytes)
	if err == nil {
		err = canonical.DecodeFormat(data, maxWarningsBytes, "warnings", format, &l)
	}
	if err != nil {
		return nil, fmt.Errorf("request warnings from %s: %w", id, err)
	}
	for _, w := range l.Warnings[:min(len(l.Warnings), maxWarnings)] {
		out = append(out, model.Warning{Code: w.Code, Text: w.Text, Next: w.Next})
	}
	return out, nil
}
