package api

import (
	"context"
	"net/http"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A variablesRequest names a robot. The request is a POST, which the socket's group may not send,
// because robot.yaml may hold passwords.
type variablesRequest struct {
	Node member.ID `json:"node"` // empty selects this machine
}

func (s *Server) postVariables(r *http.Request, q variablesRequest) (any, error) {
	return s.n.Variables(r.Context(), q.Node)
}

// Variables requests the variables of a robot's programs; see [node.Node.Variables].
func (c *Client) Variables(ctx context.Context, id member.ID) (*node.Variables, error) {
	return post[node.Variables](ctx, c, "/v1/variables", variablesRequest{id})
}
