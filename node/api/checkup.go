package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func (s *Server) getCheckup(r *http.Request) (any, error) {
	return s.n.Checkup(r.Context(), member.ID(r.FormValue("node")))
}

// Checkup returns the measurements of "starling doctor" for the path to a member. An empty id selects
// a sample of members.
func (c *Client) Checkup(ctx context.Context, id member.ID) (*node.Checkup, error) {
	return get[node.Checkup](ctx, c, "/v1/checkup?node="+url.QueryEscape(string(id)))
}

// Delivery checks whether any online member can download images from the node. If the node is too old
// to check that, the result has no problem.
func (c *Client) Delivery(ctx context.Context) (*node.Delivery, error) {
	d, err := get[node.Delivery](ctx, c, "/v1/delivery")
	if isOlderAgent(err) {
		return &node.Delivery{Schema: node.DeliverySchema}, nil
	}
	return d, err
}
