package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// maxPackagesRequest has room for a record and the names of all robots.
const maxPackagesRequest = syspkg.MaxBytes + maxJSON

func (s *Server) postPackages(r *http.Request, data []byte) (any, error) {
	var q node.PackagesRequest
	if err := json.Unmarshal(data, &q); err != nil {
		return nil, fmt.Errorf("%w: invalid JSON body: %w", node.ErrRequest, err)
	}
	return s.n.Packages().Query(r.Context(), &q)
}

func (s *Server) getPackages(r *http.Request) (any, error) {
	return s.n.Packages().Of(r.Context(), member.ID(r.PathValue("id")))
}

// QueryPackages requests the system packages of robots, for a release that they need not have yet.
func (c *Client) QueryPackages(ctx context.Context, q *node.PackagesRequest) (*node.PackagesResponse, error) {
	return post[node.PackagesResponse](ctx, c, "/v1/packages", q)
}

// Packages compares a robot's system packages with those of its installed and its next releases.
func (c *Client) Packages(ctx context.Context, id member.ID) (*node.MemberPackages, error) {
	return get[node.MemberPackages](ctx, c, "/v1/nodes/"+url.PathEscape(string(id))+"/packages")
}
