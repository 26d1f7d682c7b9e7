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

// A retryRequest makes a robot try the active release again.
type retryRequest struct {
	Component string `json:"component"` // empty selects all components that have failed
}

func (s *Server) postRetry(r *http.Request, q retryRequest) (any, error) {
	return s.n.Retry(r.Context(), member.ID(r.PathValue("id")), q.Component)
}

func (s *Server) getRetry(r *http.Request) (any, error) {
	return s.n.RetryStatus(r.Context(), member.ID(r.PathValue("id")), r.FormValue("component"))
}

func retryPath(id member.ID) string { return "/v1/nodes/" + url.PathEscape(string(id)) + "/retry" }

// Retry makes a robot try the active release again; see [node.Node.Retry].
func (c *Client) Retry(ctx context.Context, id member.ID, component string) (*node.RetryStatus, error) {
	return post[node.RetryStatus](ctx, c, retryPath(id), retryRequest{Component: component})
}

// RetryStatus requests the state of a retry from a robot.
func (c *Client) RetryStatus(ctx context.Context, id member.ID, component string) (*node.RetryStatus, error) {
	return get[node.RetryStatus](ctx, c, retryPath(id)+"?component="+url.QueryEscape(component))
}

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

// getFleetConfig sends the document unchanged, so that the client can verify it.
func (s *Server) getFleetConfig(r *http.Request) (any, error) {
	data, err := s.n.FleetConfig(r.Context(), r.PathValue("version"))
	return raw(data), err
}

// FleetConfig returns the encoded document of a signed version of the fleet configuration. The node
// downloads it from other members if necessary.
func (c *Client) FleetConfig(ctx context.Context, version string) ([]byte, error) {
	return c.do(ctx, http.MethodGet, "/v1/fleet-config/"+url.PathEscape(version), "", nil)
}
