package api

import (
	"context"
	"net/url"
	"strconv"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// Own asks a member for what only it knows.
func (c *Client) Own(ctx context.Context, id member.ID) (*node.OwnView, error) {
	return get[node.OwnView](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/own")
}

// Course asks a deciding robot for the stages of a rollout.
func (c *Client) Course(ctx context.Context, id uint64) (*node.Course, error) {
	return get[node.Course](ctx, c, "/v1/rollouts/"+strconv.FormatUint(id, 10)+"/course")
}
