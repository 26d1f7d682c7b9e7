package configcmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
)

// FleetSchema identifies a FleetResult in JSON.
const FleetSchema = "starling.config-values/v1"

// FleetResult is the output of "config show" on a laptop.
type FleetResult struct {
	Schema string       `json:"schema"`
	Active string       `json:"active"` // the active version; empty if there is none
	Values []FleetValue `json:"values"` // sorted by name
}

// A FleetValue is one entry of the active version. Value is empty for a secret.
type FleetValue struct {
	Name string `json:"name"`
	fleetconfig.Origin
}

// showFleet lists the values of the active version.
func (s *session) showFleet(ctx context.Context) error {
	active := s.v.Swarm().Active(fleetconfig.Component)
	doc, err := s.fetch(ctx, active)
	if err != nil {
		return err
	}
	out := FleetResult{Schema: FleetSchema, Active: active.Version, Values: []FleetValue{}}
	for _, e := range entriesOf(doc) {
		out.Values = append(out.Values, FleetValue{e.Name, fleetconfig.Origin{Source: e.Scope.String(), Value: e.Value, Secret: e.Secret != nil}})
	}
	slices.SortStableFunc(out.Values, func(a, b FleetValue) int { return cmp.Compare(a.Name, b.Name) })
	return s.c.Result(out, func() {
		if doc == nil {
			s.c.Print("The swarm has no active settings")
		} else {
			s.c.Print("Settings version %s is active", out.Active)
		}
		rows := [][]string{{"VARIABLE", "VALUE", "FOR"}}
		for _, v := range out.Values {
			rows = append(rows, variableRow(fleetconfig.Variable{Name: v.Name, Origins: []fleetconfig.Origin{v.Origin}}, s.c.Verbose)[:3])
		}
		if len(rows) > 1 {
			s.c.Table(rows)
		}
		if f, err := s.read(ctx); err != nil || len(configfile.Compare(entriesOf(doc), f.Values())) > 0 {
			s.c.Hint("the source file differs; to compare it, run: %s", s.command("config diff"))
		} else {
			s.c.Hint("to see the values of one robot, run: starling config show ROBOT")
		}
	})
}
