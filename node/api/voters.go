package api

import (
	"context"
	"net/http"

	"github.com/starling-swarm/starling/node"
)

func (s *Server) postVoters(r *http.Request, q node.VotersRequest) (any, error) {
	return s.n.SetVoters(r.Context(), q)
}

// SetVoters chooses the swarm's voters; see [node.Node.SetVoters].
func (c *Client) SetVoters(ctx context.Context, q node.VotersRequest) (*node.VotersChange, error) {
	return post[node.VotersChange](ctx, c, "/v1/voters", q)
}
