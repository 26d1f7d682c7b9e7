package rpc

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
)

// A Method is a protocol whose request Q and response R are canonical documents with a format number.
// The client and the handler share one Method, so they agree on its formats and limits.
type Method[Q, R any] struct {
	Name string
	// Format is the newest format of the request and the response. Each message states its own.
	Format uint
	// MaxRequest and MaxResponse are in bytes.
	MaxRequest, MaxResponse int
	// Bulk, Idempotent and VotersOnly are as in Protocol.
	Bulk, Idempotent, VotersOnly bool
	// Check, if not nil, validates and sanitises a response. The member is not trusted to have done so.
	Check func(*R) error
	// Fallback, if not nil, is called if a member does not support this method.
	Fallback *Method[Q, R]
}

// Serve returns the protocol that responds with the results of handle.
func (m *Method[Q, R]) Serve(handle func(ctx context.Context, peer envelope.Key, q *Q) (*R, error)) Protocol {
	return Protocol{
		Name: m.Name, MaxRequest: m.MaxRequest, Bulk: m.Bulk, Idempotent: m.Idempotent, VotersOnly: m.VotersOnly,
		Handler: func(ctx context.Context, peer envelope.Key, data []byte) ([]byte, error) {
			q := new(Q)
			if err := canonical.DecodeFormat(data, m.MaxRequest, "request", m.Format, q); err != nil {
				return nil, err
			}
			r, err := handle(ctx, peer, q)
			if err != nil {
				return nil, err
			}
			return canonical.Encode(r), nil
		},
	}
}

// Call sends a request and returns the checked response. A request to this node bypasses the network.
func (m *Method[Q, R]) Call(ctx context.Context, rc *Client, to envelope.Key, q Q) (*R, error) {
	data, err := m.send(ctx, rc, to, q)
	if err != nil {
		return nil, err
	}
	return m.Decode(data)
}

// CallForUser is like Call, but its errors are worded for users.
func (m *Method[Q, R]) CallForUser(ctx context.Context, rc *Client, to *member.Member, q Q) (*R, error) {
	data, err := m.send(ctx, rc, to.Key, q)
	if err != nil {
		return nil, rc.DescribeFailure(ctx, string(to.ID), err)
	}
	r, err := m.Decode(data)
	if err != nil {
		return nil, InvalidResponse(to.ID, err)
	}
	return r, nil
}

// Decode parses and checks a response.
func (m *Method[Q, R]) Decode(data []byte) (*R, error) {
	r := new(R)
	err := canonical.DecodeFormat(data, m.MaxResponse, "response", m.Format, r)
	if err == nil && m.Check != nil {
		err = m.Check(r)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (m *Method[Q, R]) send(ctx context.Context, rc *Client, to envelope.Key, q Q) ([]byte, error) {
	call := rc.CallAny
	if m.Bulk && to != rc.Cluster.Key() {
		call = rc.callBulk
	}
	data, err := call(ctx, to, m.Name, canonical.Encode(q), m.MaxResponse)
	if m.Fallback != nil && errors.Is(err, p2p.ErrRefused) {
		return m.Fallback.send(ctx, rc, to, q)
	}
	return data, err
}
