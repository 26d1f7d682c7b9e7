package api

import (
	"context"
	"net/http"

	"github.com/starling-swarm/starling/node/audit"
)

// postAudit responds with a page of an audit log. The request changes nothing, but uses POST to
// restrict access. Any user in the socket's Unix group may send GET requests, and the settings in
// an audit log may contain secrets.
func (s *Server) postAudit(r *http.Request, q audit.Request) (any, error) {
	return s.n.Audit(r.Context(), &q)
}

// Audit returns a page of a member's audit log.
func (c *Client) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	return parse[audit.Page](c.postReadOnly(ctx, "/v1/audit", q))
}
