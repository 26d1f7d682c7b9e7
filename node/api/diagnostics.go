package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/metrics/extract"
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

// measured is the body of POST /v1/metrics. A null value is ignored, not read as zero.
type measured struct {
	Values map[string]*float64 `json:"values"`
}

func (s *Server) getMetrics(r *http.Request) (any, error) {
	day, err := boolParameter(r, "day")
	if err != nil {
		return nil, err
	}
	return s.n.Metrics(r.Context(), member.ID(r.FormValue("node")), day)
}

func (s *Server) postMetrics(r *http.Request) (any, error) {
	const want = `expected {"values": {"NAME": NUMBER}}`
	body, err := bodyBytes(r, maxJSON)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, want)
	}
	r.Body = io.NopCloser(strings.NewReader(extract.StandardJSON(string(body))))
	var in measured
	if err := decodeJSON(r, &in); err != nil {
		return nil, fmt.Errorf("%w; %s", err, want)
	}
	if in.Values == nil {
		return nil, fmt.Errorf("%w: %s", node.ErrRequest, want)
	}
	values, kept := map[string]float64{}, 0
	for name, value := range in.Values {
		if values[name] = math.NaN(); value != nil {
			values[name], kept = *value, kept+1
		}
	}
	return outcome(s.n.Record(values), fmt.Sprintf("values recorded: %d", kept))
}

// Metrics returns a member's current metrics. An empty id selects the machine that the Starling
// daemon runs on. If day is set, the result also covers the last 24 hours.
func (c *Client) Metrics(ctx context.Context, id member.ID, day bool) (*node.MetricsView, error) {
	v, err := get[node.MetricsView](ctx, c, "/v1/metrics?"+url.Values{"node": {string(id)}, "day": {strconv.FormatBool(day)}}.Encode())
	if isOlderAgent(err) {
		return nil, ProblemOf(fmt.Errorf("request metrics from the agent: %w", node.ErrNoMetrics))
	}
	return v, err
}

// Record stores the given values as the current metrics of the machine that the Starling daemon
// runs on. NaN means that a metric has no value.
func (c *Client) Record(ctx context.Context, values map[string]float64) error {
	body := measured{Values: map[string]*float64{}}
	for name, x := range values { // JSON has neither NaN nor infinities
		if body.Values[name] = nil; !math.IsNaN(x) {
			body.Values[name] = new(max(-math.MaxFloat32, min(x, math.MaxFloat32)))
		}
	}
	_, err := post[Outcome](ctx, c, "/v1/metrics", body)
	return err
}

// Facts returns the system facts of all reachable robots. If the Starling daemon is too old to
// support the request, the result is empty.
func (c *Client) Facts(ctx context.Context) (*node.Facts, error) {
	facts, err := get[node.Facts](ctx, c, "/v1/facts")
	if isOlderAgent(err) {
		return &node.Facts{Schema: node.FactsSchema}, nil
	}
	return facts, err
}

// postLogs responds with a page of logs. Like postPreserve it only reads, but uses POST to restrict
// access: logs may contain secrets, and any user in the socket's Unix group may send GET requests.
func (s *Server) postLogs(r *http.Request, q node.LogsRequest) (any, error) {
	return s.n.Logs(r.Context(), &q)
}

func (s *Server) postPreserve(r *http.Request, q node.EvidenceRequest) (any, error) {
	return s.n.Evidence(r.Context(), &q)
}

// Logs returns a page of the output of a machine's programs and its daemon.
func (c *Client) Logs(ctx context.Context, q *node.LogsRequest) (*node.Logs, error) {
	return parse[node.Logs](c.postReadOnly(ctx, "/v1/logs", q))
}

// Evidence returns one piece of a machine's evidence archive, a signed bundle of its documents,
// history, metrics and logs.
func (c *Client) Evidence(ctx context.Context, q *node.EvidenceRequest) (*node.EvidencePiece, error) {
	return parse[node.EvidencePiece](c.postReadOnly(ctx, "/v1/preserve", q))
}

// postReadOnly sends a POST request that modifies nothing. The request therefore does not affect
// the result of Client.Changed.
func (c *Client) postReadOnly(ctx context.Context, path string, q any) ([]byte, error) {
	data, err := json.Marshal(q)
	if err != nil {
		return nil, ProblemOf(err)
	}
	return c.roundTrip(ctx, http.MethodPost, path, "application/json", data)
}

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

// Departure reports whether the swarm can continue without the node; see node.Node.Departure. If the
// node is too old to support the request, the problem's code is Refused.
func (c *Client) Departure(ctx context.Context) (*node.Departure, error) {
	return get[node.Departure](ctx, c, "/v1/departure")
}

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
