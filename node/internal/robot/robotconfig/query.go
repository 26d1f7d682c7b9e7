package robotconfig

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

const (
	variablesFormat           = 1
	maxVariablesRequestBytes  = 64
	maxVariablesResponseBytes = maxListedBytes + 128<<10

	// robot.yaml may hold passwords that Starling does not know to be secrets.
	variablesOperatorsOnly = "only an operator's node may request the variables of another machine"
)

// variablesProtocol, on the bulk host, requests the variables of a robot's programs.
var variablesProtocol = rpc.Method[variablesRequest, variablesResponse]{
	Name: "/starling/config/1", Format: variablesFormat, MaxRequest: maxVariablesRequestBytes, MaxResponse: maxVariablesResponseBytes,
	Bulk: true, Check: sanitizeVariables,
}

type variablesRequest struct {
	Format uint `cbor:"0,keyasint"`
}

type variablesResponse struct {
	Format   uint                     `cbor:"0,keyasint"`
	Refusal  string                   `cbor:"1,keyasint"`
	Version  string                   `cbor:"2,keyasint"`
	Programs []model.ProgramVariables `cbor:"3,keyasint"`
}

// Protocols lists the protocols that the Service serves.
func (sv *Service) Protocols() []rpc.Protocol {
	return []rpc.Protocol{variablesProtocol.Serve(sv.handleVariables)}
}

// Variables returns the variables of a robot's programs. An empty id selects this machine.
func (sv *Service) Variables(ctx context.Context, id member.ID) (*model.Variables, error) {
	var a *variablesResponse
	var err error
	if id == "" || id == sv.Cluster.ID() {
		id, a = sv.Cluster.ID(), sv.localVariables()
	} else if a, err = sv.requestVariables(ctx, id); err != nil {
		return nil, err
	}
	if a.Refusal != "" {
		return nil, rpc.Refused(id, a.Refusal)
	}
	return &model.Variables{Schema: model.VariablesSchema, Node: string(id), Version: a.Version, Programs: a.Programs}, nil
}

func (sv *Service) requestVariables(ctx context.Context, id member.ID) (*variablesResponse, error) {
	m, err := sv.RPC.MemberForOperator(id, variablesOperatorsOnly)
	if err != nil {
		return nil, err
	}
	return variablesProtocol.CallForUser(ctx, sv.RPC, m, variablesRequest{variablesFormat})
}

func sanitizeVariables(a *variablesResponse) error {
	a.Refusal, a.Version, a.Programs = shown(a.Refusal), shown(a.Version), append([]model.ProgramVariables{}, a.Programs...)
	for i := range a.Programs {
		bound(&a.Programs[i], nil, maxListedBytes)
	}
	return nil
}

func (sv *Service) handleVariables(_ context.Context, peer envelope.Key, _ *variablesRequest) (*variablesResponse, error) {
	if !sv.Cluster.IsOperator(peer) {
		return &variablesResponse{Format: variablesFormat, Refusal: variablesOperatorsOnly}, nil
	}
	return sv.localVariables(), nil
}
