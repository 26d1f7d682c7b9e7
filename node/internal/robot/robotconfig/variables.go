package robotconfig

import (
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/robot/component"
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
	for _, r := range sv.Programs.Components {
		p := sv.variablesOf(r)
		bound(&p, sv.Cluster.Secrets.Redactor(), maxListedBytes/len(sv.Programs.Components))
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
	} else if fleet = v.of(r.Name()).explained; s.Up && !sv.isCurrent(r.Name()) {
		p.Notes = append(p.Notes, "the program still has earlier values, and gets these at its next start")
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
func layer(release map[string]string, fleet []fleetconfig.Variable, robot map[string]string) (all []fleetconfig.Variable) {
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
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all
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
