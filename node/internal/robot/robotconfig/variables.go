package robotconfig

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/model"
)

const (
	// maxShownBytes bounds each text in a list of variables. Longer ones are shortened.
	maxShownBytes = 1 << 10
	// maxListedBytes bounds the lists of all programs together. Each program has an equal share, and a
	// note counts the variables that do not fit.
	maxListedBytes = 512 << 10
	// originBytes is charged for an origin in addition to its texts.
	originBytes = 32
)

// localVariables describes the variables of this robot's programs.
func (sv *Service) localVariables() *variablesResponse {
	a := &variablesResponse{Format: variablesFormat}
	if r := sv.Programs.Config.Load(); r != nil && r.Status().Running.Counter > 0 {
		a.Version = r.Status().Running.Version
	}
	all := sv.Programs.Components()
	for _, r := range all {
		p := sv.variablesOf(r)
		bound(&p, sv.Cluster.Secrets.Redactor(), maxListedBytes/len(all))
		a.Programs = append(a.Programs, p)
	}
	if len(a.Programs) == 0 {
		a.Refusal = "it runs no program, so it has no settings"
	}
	return a
}

func (sv *Service) variablesOf(r *component.Runner) model.ProgramVariables {
	p, s := model.ProgramVariables{Component: r.Name()}, r.Status()
	var fleet []fleetconfig.Variable
	if v := sv.current(); v == nil {
		p.Notes = append(p.Notes, "the robot cannot read its settings, so the program keeps the values of its last start")
	} else if fleet = sv.valuesOf(r, v).explained; s.Up && !sv.isCurrent(r) {
		p.Notes = append(p.Notes, "the program still has earlier values, and gets these at its next start")
	} else if own, ok := sv.pairs.get(r.Name()).Overrides.Lookup(s.Running.Digest, v.document); ok {
		p.Notes = append(p.Notes, fmt.Sprintf("release %s keeps the values of settings version %s", s.Running.Version, cmp.Or(own.Release.Version, "none")))
	}
	var release, robot map[string]string
	if d, ok := r.Driver().(install.Configurable); !ok {
		p.Notes = append(p.Notes, "the driver does not report the variables of the release and of robot.yaml")
	} else if rel, own, err := d.Variables(s.Slot); err != nil {
		p.Notes = append(p.Notes, "cannot read the variables of the release and of robot.yaml: "+err.Error())
	} else {
		release, robot = rel, own
	}
	p.Variables = layer(release, fleet, robot)
	return p
}

// layer combines the three sources of variables. Later arguments override earlier ones.
func layer(release map[string]string, fleet []fleetconfig.Variable, robot map[string]string) []fleetconfig.Variable {
	byName := map[string]fleetconfig.Variable{}
	override := func(v fleetconfig.Variable) {
		v.Origins = slices.Concat(v.Origins, byName[v.Name].Origins)
		byName[v.Name] = v
	}
	for name, value := range release {
		override(fleetconfig.Variable{Name: name, Origins: []fleetconfig.Origin{{Source: "release", Value: value}}})
	}
	for _, v := range fleet {
		override(v)
	}
	for name, value := range robot {
		override(fleetconfig.Variable{Name: name, Origins: []fleetconfig.Origin{{Source: "robot.yaml", Value: value}}})
	}
	return lists.Map(slices.Sorted(maps.Keys(byName)), func(name string) fleetconfig.Variable { return byName[name] })
}

// bound makes p safe to display, and drops the variables that exceed the budget in bytes. A secret may
// also be the value of an ordinary variable, for example if it was in robot.yaml before.
func bound(p *model.ProgramVariables, secrets *redact.Redactor, budget int) {
	p.Component, p.Notes = shown(p.Component), append([]string{}, p.Notes...)
	for i, note := range p.Notes {
		p.Notes[i] = shown(secrets.String(note))
	}
	kept := []fleetconfig.Variable{}
	for _, v := range p.Variables {
		v.Name = shown(v.Name)
		size := len(v.Name)
		for i := range v.Origins {
			o := &v.Origins[i]
			o.Source, o.Value = shown(o.Source), shown(secrets.String(o.Value))
			size += len(o.Source) + len(o.Value) + originBytes
		}
		if size <= budget && len(v.Origins) > 0 {
			kept, budget = append(kept, v), budget-size
		}
	}
	if omitted := len(p.Variables) - len(kept); omitted > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("the list is too long, and omits %d of its variables", omitted))
	}
	p.Variables = kept
}

func shown(text string) string {
	const mark = " [cut]"
	if text = human.Printable(text); len(text) > maxShownBytes {
		return human.Clip(text, maxShownBytes-len(mark)) + mark
	}
	return text
}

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
	if !sv.Cluster.IsPerson(peer) {
		return &variablesResponse{Format: variablesFormat, Refusal: variablesOperatorsOnly}, nil
	}
	return sv.localVariables(), nil
}
