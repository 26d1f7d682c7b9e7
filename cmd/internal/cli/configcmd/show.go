package configcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func configShow(c *cli.Env) *cobra.Command {
	return withSession(c, &cobra.Command{
		Use:   "show [ROBOT]",
		Short: "Show each value of a robot's programs, and where it comes from",
		Long: `Show the variables of a robot's programs, the source of each value, and the
values that it overrides. Later sources win: the release, the fleet, a label,
the robot, and robot.yaml. The values of secrets are never shown.

The command requests the values from the robot. If the robot is offline or runs
an older Starling, it shows the robot's values in the active version instead. It
also lists what the source file would change for the robot.

Without ROBOT, a robot shows its own values, and a laptop lists all values of
the active version.`,
		Example: `  starling config show r07
  starling config show
  starling config show r07 --json`,
		Args: cobra.MaximumNArgs(1),
	}, func(ctx context.Context, s *session, args []string) error {
		if self := s.v.Status.Self; len(args) == 0 && self.RoleValue() == member.Robot {
			args = []string{string(self.ID)}
		}
		if len(args) == 0 {
			return s.showFleet(ctx)
		}
		out, err := s.showRobot(ctx, member.ID(args[0]))
		if err != nil {
			return err
		}
		return c.Result(out, func() { out.print(c, s.Command("config apply")) })
	})
}

// ShowSchema identifies a ShowResult in JSON.
const ShowSchema = "starling.config-show/v1"

// ShowResult is the output of "config show ROBOT".
type ShowResult struct {
	Schema string `json:"schema"`
	Robot  string `json:"robot"`
	Active string `json:"active"` // the swarm's active version; empty if there is none
	// Unavailable is why the robot has not provided its values. Programs then has the values of the
	// active version, under an empty component for all components that are not listed.
	Unavailable string                  `json:"unavailable,omitempty"`
	Version     string                  `json:"version"` // the version of Programs; empty if there is none
	Programs    []node.ProgramVariables `json:"programs"`
	// Pending lists what the source file would change in the robot's values of the active version.
	Pending  []settingsbuild.Change `json:"pending"`
	Warnings []string               `json:"warnings"`
	// Stored has the exact settings behind Programs, on an operator's laptop.
	Stored []action.Stored `json:"stored,omitempty"`

	repeats bool // the source file still has the values of a version that was rolled back
}

func (s *session) showRobot(ctx context.Context, id member.ID) (*ShowResult, error) {
	m := s.v.Roster.ByID(id)
	if m == nil || m.Role != member.Robot {
		return nil, problem.New(api.Usage, "to list the robots, run: starling node ls", "the swarm has no robot named %q", id)
	}
	active := s.v.Swarm().Active(fleetconfig.Component)
	out := &ShowResult{Schema: ShowSchema, Robot: string(id), Active: active.Version, Pending: []settingsbuild.Change{}, Warnings: []string{}}
	own, err := s.v.Client.Variables(ctx, id)
	if err == nil {
		out.Version, out.Programs = own.Version, own.Programs
	} else if p := problem.Of(err); p.Code == api.Partly || errors.Is(err, node.ErrNotSpoken) {
		own, out.Unavailable = nil, p.Reason
	} else {
		return nil, err
	}
	if own != nil && !s.v.Status.Self.Operator {
		return out, nil
	}
	doc, err := s.Fetch(ctx, active)
	if err != nil && own == nil {
		return nil, fmt.Errorf("%s; %w", out.Unavailable, err)
	}
	if own == nil {
		out.Version, out.Programs = active.Version, explain(doc, m)
	}
	if err == nil {
		out.Stored, err = s.Stored(ctx, m, lists.Map(out.Programs, func(p node.ProgramVariables) string { return p.Component }))
	}
	if err == nil {
		var changes []settingsbuild.Change
		var repeats []string
		changes, repeats, err = s.PendingFor(ctx, doc, m)
		out.Pending, out.Warnings, out.repeats = append(out.Pending, changes...), append(out.Warnings, repeats...), len(repeats) > 0
	}
	if err != nil {
		out.Warnings = append(out.Warnings, "cannot tell what the next apply would change: "+problem.Of(err).Reason)
	}
	return out, nil
}

// explain returns a robot's values in a document: those for all components, and those for each component
// that has values of its own.
func explain(doc *fleetconfig.Document, m *member.Member) (all []node.ProgramVariables) {
	robot, _ := doc.Robot(m)
	components := []string{""}
	for _, e := range settingsbuild.EntriesOf(doc) {
		components = append(components, e.Component)
	}
	slices.Sort(components)
	for _, component := range slices.Compact(components) {
		p := node.ProgramVariables{Component: component, Variables: append([]fleetconfig.Variable{}, doc.Explain(robot, component)...), Notes: []string{}}
		for _, v := range p.Variables {
			for i := 1; v.Origins[0].Secret && i < len(v.Origins); i++ {
				v.Origins[i].Value = "" // a setting that a secret overrides may have the same value
			}
		}
		same := func(a, b fleetconfig.Variable) bool { return a.Name == b.Name && slices.Equal(a.Origins, b.Origins) }
		if component == "" || !slices.EqualFunc(p.Variables, all[0].Variables, same) {
			all = append(all, p)
		}
	}
	return all
}

// print writes the result as text. The parameter apply is the command that applies the source file.
func (r *ShowResult) print(c *cli.Env, apply string) {
	if r.Unavailable != "" {
		c.Warn("%s", r.Unavailable)
	}
	c.Print("%s", r.heading())
	var unsealed []string
	for _, p := range r.Programs {
		if len(r.Programs) > 1 {
			c.Print("\n%s:", cmp.Or(p.Component, "All other components"))
		}
		rows := [][]string{{"VARIABLE", "VALUE", "SOURCE", "OVERRIDES"}}
		for _, v := range p.Variables {
			if rows = append(rows, variableRow(v, c.Verbose)); v.Unsealed && !slices.Contains(unsealed, v.Name) {
				unsealed = append(unsealed, v.Name)
			}
		}
		if len(rows) > 1 {
			c.Table(rows)
		} else {
			c.Print("No variables")
		}
		for _, note := range p.Notes {
			c.Print("note: %s", note)
		}
	}
	if len(r.Pending) > 0 {
		c.Print("\nThe next apply changes for %s:", r.Robot)
		settingsbuild.PrintChanges(c, r.Pending)
	}
	for _, w := range r.Warnings {
		c.Warn("%s", w)
	}
	switch {
	case r.repeats: // the warning names the next step
	case len(unsealed) > 0:
		c.Hint("to seal %s for %s, run on the operator's laptop: %s", strings.Join(unsealed, ", "), r.Robot, apply)
	case len(r.Pending) > 0:
		c.Hint("to roll out the changes, run: %s", apply)
	case r.Version != r.Active:
		c.Hint("to see why %s does not have the active version, run: starling rollout explain %[1]s", r.Robot)
	}
}

func (r *ShowResult) heading() string {
	has := r.Robot + " has no settings"
	if r.Version != "" {
		has = r.Robot + " has " + fleetconfig.DescribeVersion(r.Version)
	}
	switch {
	case r.Unavailable != "" && r.Active == "":
		return "The swarm has no active settings. The release and robot.yaml are known only on the robot"
	case r.Unavailable != "":
		return fmt.Sprintf("Values of %s in the active version %s, which it may not have yet (without the release and robot.yaml):", r.Robot, r.Active)
	case r.Version == r.Active:
		return has
	}
	return has + "; the active version is " + cmp.Or(r.Active, "none")
}

func variableRow(v fleetconfig.Variable, full bool) []string {
	value := func(o fleetconfig.Origin) string {
		c := settingsbuild.Change{Action: settingsbuild.Added}
		if !o.Secret {
			c.New = &o.Value
		}
		return c.Values(full)
	}
	won := v.Origins[0]
	shown := value(won)
	if v.Unsealed {
		shown = "(secret, not sealed for this robot)"
	}
	var overridden []string
	for _, o := range v.Origins[1:] {
		if won.Secret {
			overridden = append(overridden, o.Source)
		} else {
			overridden = append(overridden, o.Source+": "+value(o))
		}
	}
	return []string{v.Name, shown, won.Source, cli.OrDash(strings.Join(overridden, "; "))}
}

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
	doc, err := s.Fetch(ctx, active)
	if err != nil {
		return err
	}
	out := FleetResult{Schema: FleetSchema, Active: active.Version, Values: []FleetValue{}}
	for _, e := range settingsbuild.EntriesOf(doc) {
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
		if unapplied, err := s.Unapplied(ctx); err != nil || unapplied {
			s.c.Hint("the source file differs; to compare it, run: %s", s.Command("config diff"))
		} else {
			s.c.Hint("to see the values of one robot, run: starling config show ROBOT")
		}
	})
}
