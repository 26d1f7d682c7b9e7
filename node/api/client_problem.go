package api

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node"
)

// usageIfUnknown lists the POST routes whose absence in an older agent has the released code Usage.
var usageIfUnknown = []string{
	"/v1/audit", "/v1/level", "/v1/logs", "/v1/metrics", "/v1/operator-key", "/v1/power", "/v1/preserve", "/v1/program", "/v1/reach", "/v1/withdrawals",
}

// readProblem decodes the Problem in an error response. It is the only place where the texts of a
// released agent become a cause, and where an older agent is detected.
func readProblem(resp *http.Response) error {
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxJSON))
	p := &Problem{status: resp.StatusCode}
	if err == nil {
		err = json.Unmarshal(data, p)
	}
	if err != nil || p.Schema != ProblemSchema {
		return &Problem{Schema: ProblemSchema, Code: Failed, Reason: "the agent responded with " + resp.Status}
	}
	if p.Cause == nil {
		p.Cause = new(legacy.Problem(string(p.Code), p.Reason))
	}
	if !isOlderAgent(p) {
		return p
	}
	p.Reason = "the agent runs an older version of Starling that does not support this command"
	p.Next = "update Starling and restart the agent, or use another member's agent with --addr"
	p.err = &cause.Error{Cause: *p.Cause, Err: node.ErrNotSpoken}
	if q := resp.Request; q.Method != http.MethodPost || !slices.Contains(usageIfUnknown, q.URL.Path) {
		p.Code = Refused
	}
	return p
}

// isOlderAgent reports whether err means that the agent is too old for the request.
func isOlderAgent(err error) bool { return cause.Of(err).Code == cause.OlderAgent }
