package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A retryRequest makes a robot try the active release again.
type retryRequest struct {
	Component string `json:"component"` // empty selects all components that have failed
}

func (s *Server) postRetry(r *http.Request, q retryRequest) (any, error) {
	return s.n.Retry(r.Context(), member.ID(r.PathValue("id")), q.Component)
}

func (s *Server) getRetry(r *http.Request) (any, error) {
	return s.n.RetryStatus(r.Context(), member.ID(r.PathValue("id")), r.FormValue("component"))
}

func retryPath(id member.ID) string { return "/v1/nodes/" + url.PathEscape(string(id)) + "/retry" }

// Retry makes a robot try the active release again; see [node.Node.Retry].
func (c *Client) Retry(ctx context.Context, id member.ID, component string) (*node.RetryStatus, error) {
	return post[node.RetryStatus](ctx, c, retryPath(id), retryRequest{Component: component})
}

// RetryStatus requests the state of a retry from a robot.
func (c *Client) RetryStatus(ctx context.Context, id member.ID, component string) (*node.RetryStatus, error) {
	return get[node.RetryStatus](ctx, c, retryPath(id)+"?component="+url.QueryEscape(component))
}
