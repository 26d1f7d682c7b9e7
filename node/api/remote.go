package api

import (
	"context"
	"net/http"
	"net/url"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A ticketRequest requests the ticket for a remote restart, stop or start.
type ticketRequest struct {
	Component string `json:"component"` // may be empty if the robot has only one component
}

func (s *Server) postProgramTicket(r *http.Request, q ticketRequest) (any, error) {
	return s.n.ProgramTicket(r.Context(), member.ID(r.PathValue("id")), q.Component)
}

func (s *Server) postProgramCommand(r *http.Request, signed []byte) (any, error) {
	return s.n.ControlProgram(r.Context(), member.ID(r.PathValue("id")), signed)
}

func programPath(id member.ID) string { return "/v1/nodes/" + url.PathEscape(string(id)) + "/program" }

// ProgramTicket requests the ticket for a command from a robot; see [node.Node.ProgramTicket].
func (c *Client) ProgramTicket(ctx context.Context, id member.ID, component string) (*node.ProgramTicket, error) {
	return post[node.ProgramTicket](ctx, c, programPath(id)+"/ticket", ticketRequest{Component: component})
}

// ControlProgram sends a signed command to a robot; see [node.Node.ControlProgram].
func (c *Client) ControlProgram(ctx context.Context, id member.ID, signed []byte) (*node.ProgramResult, error) {
	return send[node.ProgramResult](ctx, c, programPath(id), signed)
}
