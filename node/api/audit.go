package api

import (
	"context"
	"net/http"

	"github.com/starling-swarm/starling/node/audit"
)

// postAudit uses POST although it only reads. The socket's group may send any GET request, and the
// settings in an audit log may contain secrets.
func (s *Server) postAudit(r *http.Request, q audit.Request) (any, error) {
	return s.n.Audit(r.Context(), &q)
}

// Audit returns a page of a member's audit log.
func (c *Client) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	return parse[audit.Page](c.postReadOnly(ctx, "/v1/audit", q))
}
