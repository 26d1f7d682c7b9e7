package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
)

// postRoom checks whether the robots have enough disk space for a release. The release need not be
// signed.
func (s *Server) postRoom(r *http.Request, data []byte) (any, error) {
	rel, err := manifest.DecodeRelease(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", node.ErrRequest, err)
	}
	return s.n.Room(r.Context(), rel)
}

// Room checks whether the reachable robots have enough disk space for a release. If the Starling
// daemon is too old to support the request, the result is empty.
func (c *Client) Room(ctx context.Context, rel *manifest.Release) (*node.Room, error) {
	data, err := c.roundTrip(ctx, http.MethodPost, "/v1/room", "application/octet-stream", rel.Encode())
	if isOlderAgent(err) || err != nil && ProblemOf(err).status == http.StatusForbidden { // an older agent returns 403 to the socket's group
		return &node.Room{Schema: node.RoomSchema, Component: rel.Component, Version: rel.Version}, nil
	}
	return parse[node.Room](data, err)
}
