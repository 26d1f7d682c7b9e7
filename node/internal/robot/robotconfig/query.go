package robotconfig

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

const (
	// variablesProtocol, on the bulk host, requests the variables of a robot's programs.
	variablesProtocol         = "/starling/config/1"
	variablesFormat           = 1
	maxVariablesRequestBytes  = 64
	maxVariablesResponseBytes = maxListedBytes + 128<<10

	// robot.yaml may hold passwords that Starling does not know to be secrets.
	variablesOperatorsOnly = "only an operator's node may request the variables of another machine"
)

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
	return []rpc.Protocol{{Name: variablesProtocol, Bulk: true, MaxRequest: maxVariablesRequestBytes, Handler: sv.handleVariables}}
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
		return nil, fmt.Errorf("%w: %s: %s", model.ErrRequest, id, a.Refusal)
	}
	return &model.Variables{Schema: model.VariablesSchema, Node: string(id), Version: a.Version, Programs: a.Programs}, nil
}

func (sv *Service) requestVariables(ctx context.Context, id member.ID) (*variablesResponse, error) {
	v := sv.Cluster.ReadyView()
	if v == nil || v.Roster == nil {
		return nil, model.ErrNotReady
	}
	m := v.Roster.ByID(id)
	if m == nil {
		return nil, fmt.Errorf("%w: %q", model.ErrNoMember, id)
	}
	if !sv.Cluster.IsOperator(sv.Cluster.Key()) {
		return nil, fmt.Errorf("%w: %s", model.ErrNotOperator, variablesOperatorsOnly)
	}
	data, err := sv.RPC.CallBulk(ctx, m, variablesProtocol, canonical.Encode(variablesRequest{variablesFormat}), maxVariablesResponseBytes)
	if err != nil {
		return nil, err
	}
	a, err := parseVariables(data)
	if err != nil {
		return nil, fmt.Errorf("%s sent an invalid list of variables: %s", id, shown(err.Error()))
	}
	return a, nil
}

// parseVariables decodes and sanitises a response. The member is not trusted to have sanitised it.
func parseVariables(data []byte) (*variablesResponse, error) {
	var a variablesResponse
	if err := canonical.DecodeFormat(data, maxVariablesResponseBytes, "variables", variablesFormat, &a); err != nil {
		return nil, err
	}
	a.Refusal, a.Version, a.Programs = shown(a.Refusal), shown(a.Version), append([]model.ProgramVariables{}, a.Programs...)
	for i := range a.Programs {
		bound(&a.Programs[i], nil, maxListedBytes)
	}
	return &a, nil
}

func (sv *Service) handleVariables(_ context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	if err := canonical.DecodeFormat(request, maxVariablesRequestBytes, "variables", variablesFormat, &variablesRequest{}); err != nil {
		return nil, err
	}
	if !sv.Cluster.IsOperator(peer) {
		return canonical.Encode(variablesResponse{Format: variablesFormat, Refusal: variablesOperatorsOnly}), nil
	}
	return canonical.Encode(sv.localVariables()), nil
}
