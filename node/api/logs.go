package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/starling-swarm/starling/node"
)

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
