package configcmd

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/operator"
)

// scopeFlags select the robots and the component that a value is for.
type scopeFlags struct{ only, component string }

func (o *scopeFlags) define(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.only, "only", "", "the robots that the value is for: labels (site=north) or names (r07,r08) (default the whole fleet)")
	flagrules.RequireValue(cmd.Flags().Lookup("only"))
	o.defineComponent(cmd)
}

func (o *scopeFlags) defineComponent(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.component, "component", "", "the component that the value is for (default all components)")
	flagrules.RequireValue(cmd.Flags().Lookup("component"))
}

// scopes returns a scope for each robot that is named, or else the only scope.
func (o *scopeFlags) scopes() (all []fleetconfig.Scope, err error) {
	s, err := operator.ParseSelector(o.only)
	if err != nil {
		return nil, problem.Usage("invalid --only " + err.Error())
	}
	if len(s.Names) == 0 {
		return []fleetconfig.Scope{{Labels: s.Labels, Component: o.component}}, nil
	}
	for _, name := range s.Names {
		all = append(all, fleetconfig.Scope{Robot: name, Component: o.component})
	}
	return all, nil
}
