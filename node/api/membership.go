package api

import (
	"context"
	"crypto/ed25519"
	"net/http"
	"net/url"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func (s *Server) postSuccession(r *http.Request, data []byte) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), decisionTimeout)
	defer cancel()
	return outcome(s.n.Succeed(ctx, data), "this node has applied the key rotation and forwards it to the other members")
}

func (s *Server) postOperatorKey(r *http.Request, key []byte) (any, error) {
	return outcome(s.n.SetOperatorKey(key), "the node now signs with this key")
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

func (s *Server) postReplace(r *http.Request, q node.ReplaceRequest) (any, error) {
	return s.n.Replace(r.Context(), member.ID(r.PathValue("id")), q)
}

// Replace revokes a member, unless it is already revoked, and returns an invite for the computer
// that takes over its name.
func (c *Client) Replace(ctx context.Context, id member.ID, q node.ReplaceRequest) (*node.Replacement, error) {
	return post[node.Replacement](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/replace", q)
}

// SetVoters chooses the swarm's voters; see [node.Node.SetVoters].
func (c *Client) SetVoters(ctx context.Context, q node.VotersRequest) (*node.VotersChange, error) {
	return post[node.VotersChange](ctx, c, "/v1/voters", q)
}

// CatchUp brings the node up to date; see [node.Node.CatchUp].
func (c *Client) CatchUp(ctx context.Context) (*node.Knowledge, error) {
	return post[node.Knowledge](ctx, c, "/v1/catch-up", struct{}{})
}
