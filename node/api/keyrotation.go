package api

import (
	"context"
	"crypto/ed25519"
	"net/http"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/node"
)

func (s *Server) postSuccession(r *http.Request, data []byte) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), decisionTimeout)
	defer cancel()
	if err := s.n.Succeed(ctx, data); err != nil {
		return nil, err
	}
	return &Outcome{Schema: DoneSchema, Text: "this node has applied the key rotation and forwards it to the other members"}, nil
}

func (s *Server) postOperatorKey(r *http.Request, key []byte) (any, error) {
	if err := s.n.SetOperatorKey(key); err != nil {
		return nil, err
	}
	return &Outcome{Schema: DoneSchema, Text: "the node now signs with this key"}, nil
}

// Succeed sends a key rotation (a "succession") to the node; see node.Node.Succeed.
func (c *Client) Succeed(ctx context.Context, s *node.Succession) (*Outcome, error) {
	return send[Outcome](ctx, c, "/v1/succession", canonical.Encode(s))
}

// SetOperatorKey sends a new private key to an operator's node. The socket must be on the local
// machine.
func (c *Client) SetOperatorKey(ctx context.Context, key ed25519.PrivateKey) (*Outcome, error) {
	return send[Outcome](ctx, c, "/v1/operator-key", key)
}
