package configcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/settingsbuild"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

func configSet(c *cli.Env) *cobra.Command {
	var o scopeFlags
	cmd := &cobra.Command{
		Use:   "set NAME=VALUE...",
		Short: "Set variables for the fleet, for a label or for single robots",
		Long: `Set variables in the source file of the fleet configuration. Robots receive them
when you run "starling config apply". Programs get each value as an environment
variable, exactly as you typed it.

A value for a robot overrides a value for a label, which overrides a value for
the fleet. For passwords, use "starling secret set".`,
		Example: `  starling config set MAX_SPEED=1.2
  starling config set MAP=hall2 --only site=north
  starling config set LOG_LEVEL=debug RECORD=yes --only r07,r08 --component nav`,
		Args: cobra.MinimumNArgs(1),
	}
	o.define(cmd)
	return withSession(c, cmd, func(ctx context.Context, s *session, args []string) error { return s.set(ctx, &o, args) })
}

// set sets the variables that are given as NAME=VALUE.
func (s *session) set(ctx context.Context, o *scopeFlags, args []string) error {
	scopes, err := o.scopes()
	if err != nil {
		return err
	}
	var changes []configfile.Assignment
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return problem.New(api.Usage, "write no spaces around =, and put a value with spaces in quotes", "invalid argument %.60q: expected NAME=VALUE", arg)
		}
		changes = append(changes, assign(fleetconfig.Entry{Name: name, Value: value}, scopes)...)
	}
	return s.Edit(ctx, func(f *configfile.File) (*configfile.File, error) { return f.Edit(changes, s.v.Roster.Robots()) })
}

// assign returns the changes that set a variable in each of the scopes.
func assign(e fleetconfig.Entry, scopes []fleetconfig.Scope) (all []configfile.Assignment) {
	for _, e.Scope = range scopes {
		all = append(all, configfile.Assignment{Entry: configfile.Entry{Entry: e}})
	}
	return all
}

func configUnset(c *cli.Env) *cobra.Command {
	var o scopeFlags
	var all bool
	cmd := &cobra.Command{
		Use:   "unset [NAME...]",
		Short: "Remove variables",
		Long: `Remove variables from the source file of the fleet configuration. Use the same
--only and --component as when you set them. Robots lose the values when you run
"starling config apply".

With --all, remove all settings and secrets of the robots or labels in --only,
for example after you have revoked a robot.`,
		Example: `  starling config unset MAX_SPEED
  starling config unset MAP --only site=north
  starling config unset --all --only r07`,
	}
	o.define(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "remove all settings and secrets of the robots or labels in --only")
	return withSession(c, cmd, func(ctx context.Context, s *session, args []string) error {
		switch {
		case all == (len(args) > 0):
			return problem.Usage("specify either the names of variables, or --all")
		case all && o.only == "":
			return problem.Usage("--all requires --only")
		}
		return s.remove(ctx, &o, args, false)
	})
}

// remove removes the named settings or secrets. Without names, it removes everything in the scopes.
func (s *session) remove(ctx context.Context, o *scopeFlags, names []string, secret bool) error {
	scopes, err := o.scopes()
	if err != nil {
		return err
	}
	inScope := func(e fleetconfig.Scope) bool {
		if len(names) == 0 && o.component == "" {
			e.Component = ""
		}
		return slices.ContainsFunc(scopes, func(s fleetconfig.Scope) bool { return s.String() == e.String() })
	}
	return s.Edit(ctx, func(f *configfile.File) (*configfile.File, error) {
		var changes []configfile.Assignment
		for _, e := range f.Entries {
			if inScope(e.Scope) && (len(names) == 0 || slices.Contains(names, e.Name) && secret == (e.Secret != nil)) {
				changes = append(changes, configfile.Assignment{Entry: e, Remove: true})
			}
		}
		for _, name := range names {
			if !slices.ContainsFunc(changes, func(c configfile.Assignment) bool { return c.Name == name }) {
				return nil, notSet(f, name, scopes, secret)
			}
		}
		return f.Edit(changes, s.v.Roster.Robots())
	})
}

// notSet returns the error for removing a variable that the scopes do not have.
func notSet(f *configfile.File, name string, scopes []fleetconfig.Scope, secret bool) error {
	var names, elsewhere []string
	next := ""
	for _, e := range f.Entries {
		switch names = append(names, e.Name); {
		case e.Name != name:
		case secret == (e.Secret != nil):
			elsewhere = append(elsewhere, e.Scope.String())
		case secret:
			next = name + " is a setting; use starling config unset"
		default:
			next = name + " is a secret; use starling secret rm"
		}
	}
	text := fmt.Sprintf("%s is not set for %s in %s", name, describeScopes(scopes), f.Path)
	if len(elsewhere) > 0 {
		next = "select the value with --only and --component; it is set for: " + human.JoinFirst(elsewhere, settingsbuild.MaxNames, "; ")
	} else if next == "" {
		text += cli.DidYouMean(name, names)
	}
	return problem.New(api.Usage, next, "%s", text)
}

func describeScopes(scopes []fleetconfig.Scope) string {
	return human.JoinFirst(lists.Map(scopes, fleetconfig.Scope.String), settingsbuild.MaxNames, " or ")
}

func configImport(c *cli.Env) *cobra.Command {
	var o scopeFlags
	cmd := &cobra.Command{
		Use:   "import FILE.csv",
		Short: "Set variables for many robots from a CSV file",
		Long: `Copy the values of a CSV file into the source file of the fleet configuration.
The CSV file has the column "robot", a column for each variable, and a row for
each robot. It may be saved by any spreadsheet. Use - for standard input.

Values are text, so 007 stays 007. An empty cell removes the robot's own value,
and the value for its label or for the fleet then applies. Robots and variables
that the CSV file does not name keep their values.

If any row has a problem, the command lists all problems and changes nothing.`,
		Example: `  starling config import robots.csv
  starling config import calibration.csv --component nav
  starling config import robots.csv -f deploy/fleet-config.yaml`,
		Args: cobra.ExactArgs(1),
	}
	o.defineComponent(cmd)
	return withSession(c, cmd, func(ctx context.Context, s *session, args []string) error {
		name := args[0]
		var data []byte
		var err error
		if name == "-" {
			name = "stdin"
			data, err = bounded.Read(c.In, "standard input", "a CSV file", configfile.MaxCSVBytes)
		} else {
			data, err = bounded.ReadFile(name, "a CSV file", configfile.MaxCSVBytes)
		}
		if err != nil {
			return fmt.Errorf("read the CSV file: %w", err)
		}
		return s.Edit(ctx, func(f *configfile.File) (*configfile.File, error) {
			next, warnings, err := f.Import(name, data, o.component, s.v.Roster.Robots())
			s.Warn(warnings)
			return next, err
		})
	})
}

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
func (o *scopeFlags) scopes() ([]fleetconfig.Scope, error) {
	s, err := operator.ParseSelector(o.only)
	if err != nil {
		return nil, problem.Usage("invalid --only " + err.Error())
	}
	if len(s.Names) == 0 {
		return []fleetconfig.Scope{{Labels: s.Labels, Component: o.component}}, nil
	}
	return lists.Map(s.Names, func(name string) fleetconfig.Scope { return fleetconfig.Scope{Robot: name, Component: o.component} }), nil
}
