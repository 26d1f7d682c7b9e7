package api

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/metrics/extract"
)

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
	return &Outcome{Schema: DoneSchema, Text: fmt.Sprintf("values recorded: %d", kept)}, s.n.Record(values)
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
