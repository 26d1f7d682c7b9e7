package api

import (
	"context"

	"github.com/starling-swarm/starling/node"
)

// Departure reports whether the swarm can continue without the node; see node.Node.Departure. If the
// node is too old to support the request, the problem's code is Refused.
func (c *Client) Departure(ctx context.Context) (*node.Departure, error) {
	return get[node.Departure](ctx, c, "/v1/departure")
}
