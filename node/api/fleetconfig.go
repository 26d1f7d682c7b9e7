package api

import (
	"context"
	"net/http"
	"net/url"
)

// getFleetConfig sends the document unchanged, so that the client can verify it.
func (s *Server) getFleetConfig(r *http.Request) (any, error) {
	data, err := s.n.FleetConfig(r.Context(), r.PathValue("version"))
	return raw(data), err
}

// FleetConfig returns the encoded document of a signed version of the fleet configuration. The node
// downloads it from other members if necessary.
func (c *Client) FleetConfig(ctx context.Context, version string) ([]byte, error) {
	return c.do(ctx, http.MethodGet, "/v1/fleet-config/"+url.PathEscape(version), "", nil)
}
