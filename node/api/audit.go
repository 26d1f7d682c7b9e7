package api

import (
	"context"
	"net/http"

	"github.com/starling-swarm/starling/node/audit"
)

// postAudit is no GET, for the socket's group may do that, and settings may hold secrets.
func (s *Server) postAudit(r *http.Request) (any, error) {
	var q audit.Request
	if err := input(r, &q); err != nil {
		return nil, err
	}
	return s.n.Audit(r.Context(), &q)
}

// Audit is a page of what a member has recorded.
func (c *Client) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	return parse[audit.Page](c.peek(ctx, "/v1/audit", q))
}
