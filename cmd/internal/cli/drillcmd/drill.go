package drillcmd

import (
	"context"
	"crypto/ed25519"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/drill"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// A definition describes the drill for one kind of failure.
type definition struct {
	use, short string
	how        string // the procedure, for the help text
	rule       string // the condition for passing
	example    string // an example argument
	scenario   string // the equivalent scenario in the simulator's library
	limit      time.Duration
	// play runs the drill and records its observations. An error means that the drill did not take
	// place.
	play func(*drillRun, context.Context) error
}

func definitions() []definition {
	return []definition{{
		use: "revert ROBOT", short: "Give a parked robot a release that fails, and see it come back", example: "r07",
		how: `It signs a release drill-TIME that ends at once, and rolls it out to this robot alone. The
robot's program is stopped for that, its hooks run, and the older release in its other slot
is overwritten. Afterwards starling rollback needs --to: the drill is the last rollout.`,
		rule:     "the robot tries the release and runs what it ran before, and the swarm takes the release back, all by themselves",
		scenario: "bad-releases", limit: 5 * time.Minute, play: (*drillRun).revert,
	}, {
		use: "lose-leader", short: "Switch off the robot that leads, and see the others decide without it",
		how:      "It names the robot, and waits until you have switched it off. The time counts from when it is missed.",
		rule:     "another robot leads, and the swarm agrees on renewed trust metadata",
		scenario: "kill-the-leader", limit: 2 * time.Minute, play: (*drillRun).loseLeader,
	}, {
		use: "lose-operator BACKUP", short: "Fetch your backup and its passphrase, as if this laptop were lost", example: "orchard.backup",
		how:      "It opens the file that starling key backup wrote, and compares it with the swarm. Nothing is changed.",
		rule:     "the backup opens, its operator's key and spare node count today, enough deciding robots are on, and no release in use lies on this laptop alone",
		scenario: "operator-leaves", play: (*drillRun).loseOperator,
	}, {
		use: "freeze", short: "Freeze all updates for a moment, and see who hears it",
		how:      "It freezes updates, and lets them go on again. The robots' hooks for a freeze run.",
		rule:     "every robot that is on hears the freeze",
		scenario: "emergency-stop", limit: 5 * time.Second, play: (*drillRun).freeze,
	}}
}

// NewDrill returns "starling drill".
func NewDrill(c *cli.Env) *cobra.Command {
	var all []*cobra.Command
	for _, d := range definitions() {
		all = append(all, oneDrill(c, d))
	}
	return cli.Group("drill", "Practise a failure, on parked robots or in the simulator, and keep a signed record", append(all, drillList(c))...)
}

func oneDrill(c *cli.Env, d definition) *cobra.Command {
	r := &drillRun{c: c, definition: d}
	name, wants, _ := strings.Cut(d.use, " ")
	line := strings.TrimSpace("starling drill " + name + " " + d.example)
	cmd := &cobra.Command{
		Use: d.use, Short: d.short, Args: cobra.MaximumNArgs(len(strings.Fields(wants))), Annotations: cli.Endless,
		Long:    d.short + ".\n" + d.how + "\n\nIt is passed if " + d.rule + ". Else the exit code is 1.",
		Example: "  " + line + "\n  " + line + " --yes --json\n  starling drill " + name + " --sim",
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.arg = strings.Join(args, ""); wants != "" && (r.arg != "") == r.sim {
				return problem.Usage("want either " + wants + " or --sim")
			}
			return r.run(cmd.Context(), name)
		},
	}
	cmd.Flags().BoolVar(&r.sim, "sim", false, "touch no robot: netsim plays its scenario "+d.scenario)
	if d.limit > 0 {
		cmd.Flags().Var((*human.Flag)(&r.limit), "within", "the `time` in which it must be so")
	}
	switch name {
	case "revert":
		cmd.Flags().StringVar(&r.component, "component", manifest.DefaultComponent, "which part of the robot's software")
	case "lose-operator":
		cli.BackupPassphraseFlag(cmd, &r.secret)
	case "freeze":
		cmd.Aliases = []string{"halt"}
	}
	return cmd
}

// A drillRun is a drill in progress.
type drillRun struct {
	definition
	arg, component, secret string
	sim                    bool

	c      *cli.Env
	home   swarmdir.Dir
	key    ed25519.PrivateKey // the operator's key
	v      *operator.Operator // nil in the simulator
	record drill.Record
}

func (r *drillRun) run(ctx context.Context, name string) (err error) {
	c := r.c
	if r.home, err = c.Home(); err != nil {
		return err
	}
	r.record = drill.Record{Schema: drill.Schema, Drill: name, Time: time.Now().UTC().Truncate(time.Second), Rule: r.rule, Simulated: r.sim, Passed: true}
	if _, r.record.Swarm, err = c.OwnNode(); err != nil {
		return err
	}
	if r.limit > 0 {
		r.record.Rule += ", within " + human.FormatDuration(r.limit)
	}
	if r.key, err = c.Keys().Open(r.home, trust.RoleOperator); err != nil {
		return err
	}
	play := (*drillRun).simulate
	if !r.sim {
		if r.v, err = c.Connect(ctx); err != nil {
			return err
		}
		defer r.v.Client.Close()
		if err := r.v.CheckBootstrapped(); err != nil {
			return err
		}
		play = r.play
	}
	if err := play(r, ctx); err != nil && ctx.Err() != nil {
		return problem.Ended(ctx, "the drill was given up, and leaves no record; see what is left of it: starling status")
	} else if err != nil {
		return err
	}
	file, err := r.record.Save(r.home, r.key)
	if err != nil {
		return err
	}
	err = c.Result(r.record, func() { c.Print("drill %s: %s; its signed record is %s", name, r.record.Result(), file) })
	if err == nil && !r.record.Passed {
		return problem.Outcome{Code: api.Failed}
	}
	return err
}

// observe records and prints an observation. The drill passes if all observations are good.
func (r *drillRun) observe(good bool, format string, args ...any) {
	text := r.record.Add(good, format, args...)
	if !r.c.JSON {
		r.c.Print("%s", plain.Lines(text))
	}
}

func since(t time.Time) time.Duration { return time.Since(t).Round(10 * time.Millisecond) }

// simulate runs the drill's scenario in the netsim simulator. It looks for the netsim executable in
// this program's directory and on PATH.
func (r *drillRun) simulate(ctx context.Context) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	netsim, err := exec.LookPath(filepath.Join(filepath.Dir(self), "netsim"))
	if err != nil {
		if netsim, err = exec.LookPath("netsim"); err != nil {
			return problem.New(api.Refused, "install Starling's package; or in a clone: go install ./cmd/netsim", "the simulator netsim is not here")
		}
	}
	var said strings.Builder
	cmd := exec.CommandContext(ctx, netsim, "run", r.scenario)
	cmd.Stdout, cmd.Stderr = &said, r.c.Err
	if err = cmd.Run(); ctx.Err() != nil {
		return ctx.Err()
	}
	if said.Len() == 0 { // netsim printed no verdict
		return problem.New(api.Failed, "netsim run "+r.scenario, "the simulator has not run: %v", err)
	}
	r.record.Rule = "the scenario ends as it expects, and every promise holds"
	r.observe(err == nil, "netsim run %s\n%s", r.scenario, strings.TrimSpace(said.String()))
	return nil
}

func drillList(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List the records of drills on this laptop, and verify their signatures",
		Example: `  starling drill ls
  starling drill ls --json
  starling drill ls --dir ./orchard`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			h, err := c.Home()
			if err != nil {
				return err
			}
			out, err := drill.Load(h)
			if err != nil {
				return err
			}
			if err := c.Result(out, func() { printDrills(c, out) }); err != nil || len(out.Unsigned) == 0 {
				return err
			}
			return problem.Outcome{Code: api.BadSignature}
		},
	}
}

func printDrills(c *cli.Env, all *drill.List) {
	rows := [][]string{{"WHEN", "DRILL", "RESULT"}}
	for _, d := range all.Drills {
		rows = append(rows, []string{d.Time.Local().Format(time.DateTime), d.Drill, d.Result()})
	}
	c.Table(rows)
	for _, path := range all.Unsigned {
		c.Print("%s is changed, or not signed by this operator's key", path)
	}
	if len(all.Drills) == 0 {
		c.Hint("starling drill --help")
	}
}
