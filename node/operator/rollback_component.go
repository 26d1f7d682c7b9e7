package operator

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// componentOfTarget returns the component of a rollback target that the user has named by its version
// alone, or "" for the component of the latest rollout. New settings must not change what a program's
// version means, so after a rollout of the fleet configuration the version itself decides.
func (v *Operator) componentOfTarget(version string) (string, error) {
	s := v.Status
	isConfig := func(c node.SwarmComponent) bool { return c.Name == fleetconfig.Component }
	if !slices.ContainsFunc(s.Components, isConfig) || s.Rollout != nil && s.Rollout.Component != fleetconfig.Component {
		return "", nil
	}
	var having []string
	for _, c := range s.Components {
		if _, ok := v.Trust.Release(c.Name, version); ok {
			having = append(having, c.Name)
		}
	}
	switch programs := slices.DeleteFunc(slices.Clone(s.Components), isConfig); {
	case len(having) == 1:
		return having[0], nil
	case len(having) == 0 && len(programs) == 1: // the error will list its versions
		return programs[0].Name, nil
	case len(having) == 0:
		return "", problem(api.Usage, "starling release ls", "no component has a release %s", version)
	}
	return "", problem(api.Usage, "starling rollback --to "+having[0]+"/"+human.ShellQuote(version),
		"%s each have a version %s: specify the component to roll back", strings.Join(having, " and "), version)
}
