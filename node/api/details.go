package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// getOwn responds with a member's local details (see node.Node.Own). If the caller has access only
// through the socket's Unix group, getOwn removes the probe failure messages, because they may
// contain secrets. Such callers may not read logs for the same reason.
func (s *Server) getOwn(r *http.Request) (any, error) {
	v, err := s.n.Own(r.Context(), member.ID(r.PathValue("id")))
	if err != nil || !s.opts.Shared {
		return v, err
	}
	if _, owner := callerOf(r); !owner {
		for _, p := range v.Programs {
			for i := range p.Probes {
				p.Probes[i].Text = ""
			}
		}
	}
	return v, nil
}

func (s *Server) getLinks(r *http.Request) (any, error) {
	return s.n.Links(r.Context(), member.ID(r.PathValue("id")))
}

func (s *Server) getCourse(r *http.Request) (any, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%w: invalid rollout %q: expected a number", node.ErrRequest, r.PathValue("id"))
	}
	return s.n.Course(r.Context(), id)
}

// Own requests the details that only a member itself knows: its network links, downloaded image
// pieces, probe results, update lock, disk usage and metrics.
func (c *Client) Own(ctx context.Context, id member.ID) (*node.OwnView, error) {
	return get[node.OwnView](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/own")
}

// Links returns the measured round trip, loss and throughput of a member's links.
func (c *Client) Links(ctx context.Context, id member.ID) (*node.Links, error) {
	return get[node.Links](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/links")
}

// Course requests the stages of a rollout from a voter.
func (c *Client) Course(ctx context.Context, id uint64) (*node.Course, error) {
	return get[node.Course](ctx, c, "/v1/rollouts/"+strconv.FormatUint(id, 10)+"/course")
}
