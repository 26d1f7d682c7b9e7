package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func (s *Server) postReplace(r *http.Request, q node.ReplaceRequest) (any, error) {
	return s.n.Replace(r.Context(), member.ID(r.PathValue("id")), q)
}

// Replace revokes a member, unless it is already revoked, and returns an invite for the computer
// that takes over its name.
func (c *Client) Replace(ctx context.Context, id member.ID, q node.ReplaceRequest) (*node.Replacement, error) {
	return post[node.Replacement](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/replace", q)
}
