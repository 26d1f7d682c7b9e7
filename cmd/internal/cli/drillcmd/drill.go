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
	"github.com/starling-swarm/starling/artifacts/lists"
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
		use: "rollback ROBOT", short: "Test that a parked robot rolls back a failing release", example: "r07",
		how: `The drill signs a release named drill-TIME, whose program exits immediately, and
rolls it out to this robot only. The robot's program is stopped, its hooks run,
and the previous release in its other slot is overwritten.

Afterwards, "starling rollback" needs --to, because the drill is the most recent
rollout.`,
		rule:     "the robot activates the release, and both the robot and the swarm roll it back automatically",
		scenario: "bad-releases", limit: 5 * time.Minute, play: (*drillRun).rollback,
	}, {
		use: "lose-leader", short: "Test that the swarm keeps working without its leader",
		how:      "The drill shows which robot is the leader, and waits until you shut it down.\nThe time limit starts when the leader is detected as offline.",
		rule:     "another robot becomes the leader, and the swarm accepts renewed trust metadata",
		scenario: "kill-the-leader", limit: 2 * time.Minute, play: (*drillRun).loseLeader,
	}, {
		use: "lose-operator BACKUP", short: "Test that your backup could replace this laptop", example: "orchard.backup",
		how:      "The drill decrypts a backup from \"starling key backup\", and compares it with the\nswarm. Nothing is changed.",
		rule:     "the backup can be decrypted, its operator key and spare node are still valid, the swarm has quorum, and no release in use is stored only on this laptop",
		scenario: "operator-leaves", play: (*drillRun).loseOperator,
	}, {
		use: "freeze", short: "Test that a freeze reaches every online robot",
		how:      "The drill freezes updates, and then clears the freeze. The robots run their\nfreeze hooks.",
		rule:     "every online robot receives the freeze",
		scenario: "emergency-stop", limit: 5 * time.Second, play: (*drillRun).freeze,
	}}
}

// The rollback drill keeps its former name in records and their file names, which scripts read.
const rollbackDrill, rollbackRecord = "rollback", "revert"

// commandName returns the name of the command that creates records of the given drill.
func commandName(recorded string) string {
	if recorded == rollbackRecord {
		return rollbackDrill
	}
	return recorded
}

// Commands are the constructors of the commands that drills run.
type Commands struct {
	Renew, Ship func(*cli.Env) *cobra.Command
}

// NewDrill returns "starling drill".
func NewDrill(c *cli.Env, commands Commands) *cobra.Command {
	all := lists.Map(definitions(), func(d definition) *cobra.Command { return oneDrill(c, commands, d) })
	return cli.Group("drill", "Rehearse a failure on parked robots or in the simulator", append(all, drillList(c))...)
}

func oneDrill(c *cli.Env, commands Commands, d definition) *cobra.Command {
	r := &drillRun{c: c, commands: commands, definition: d}
	name, wants, _ := strings.Cut(d.use, " ")
	line := strings.TrimSpace("starling drill " + name + " " + d.example)
	rule := strings.Fields("The drill passes if " + d.rule + ". Otherwise, the exit code is 1. The result is saved as a signed record.")
	cmd := &cobra.Command{
		Use: d.use, Short: d.short, Args: cobra.MaximumNArgs(len(strings.Fields(wants))), Annotations: cli.Endless,
		Long:    d.short + ".\n\n" + d.how + "\n\n" + strings.Join(plain.Wrap(rule, 80), "\n"),
		Example: "  " + line + "\n  " + line + " --yes --json\n  starling drill " + name + " --sim",
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.arg = strings.Join(args, ""); wants != "" && (r.arg != "") == r.sim {
				return problem.Usage("specify either " + wants + " or --sim")
			}
			return r.run(cmd.Context(), name)
		},
	}
	cmd.Flags().BoolVar(&r.sim, "sim", false, "run the netsim scenario "+d.scenario+" instead of using real robots")
	if d.limit > 0 {
		cmd.Flags().Var((*human.Flag)(&r.limit), "within", "fail the drill if it takes longer than this `duration`")
	}
	switch name {
	case rollbackDrill:
		cmd.Aliases = []string{rollbackRecord}
		cmd.Flags().StringVar(&r.component, "component", manifest.DefaultComponent, "`name` of the component to test")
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

	c        *cli.Env
	commands Commands
	home     swarmdir.Dir
	key      ed25519.PrivateKey // the operator's key
	v        *operator.Operator // nil in the simulator
	record   drill.Record
}

func (r *drillRun) run(ctx context.Context, name string) (err error) {
	c := r.c
	if r.home, err = c.Home(); err != nil {
		return err
	}
	r.record = drill.Record{Schema: drill.Schema, Drill: name, Time: time.Now().UTC().Truncate(time.Second), Rule: r.rule, Simulated: r.sim, Passed: true}
	if name == rollbackDrill {
		r.record.Drill = rollbackRecord
	}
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
		if err := r.v.CheckBootstrapped(); err != nil {
			return err
		}
		play = r.play
	}
	if err := play(r, ctx); err != nil && ctx.Err() != nil {
		return problem.Ended(ctx, "the drill was interrupted, and no record was saved. To check the state of the swarm, run: starling status")
	} else if err != nil {
		return err
	}
	file, err := r.record.Save(r.home, r.key)
	if err != nil {
		return err
	}
	return cli.Verdict(c, r.record, r.record.Passed, api.Failed, func() { c.Print("Drill %s: %s\nSigned record: %s", name, r.record.Result(), file) })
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
			return problem.New(api.Refused, "install the Starling package, or run in a source checkout: go install ./cmd/netsim", "cannot find the simulator: netsim is not installed")
		}
	}
	var said strings.Builder
	cmd := exec.CommandContext(ctx, netsim, "run", r.scenario)
	cmd.Stdout, cmd.Stderr = &said, r.c.Err
	if err = cmd.Run(); ctx.Err() != nil {
		return ctx.Err()
	}
	if said.Len() == 0 { // netsim printed no verdict
		return problem.New(api.Failed, "netsim run "+r.scenario, "cannot run the simulator: %v", err)
	}
	r.record.Rule = "the scenario has the expected outcome, and no invariant is violated"
	r.observe(err == nil, "netsim run %s\n%s", r.scenario, strings.TrimSpace(said.String()))
	return nil
}

func drillList(c *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List drill records and verify their signatures",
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
			return cli.Verdict(c, out, len(out.Unsigned) == 0, api.BadSignature, func() { printDrills(c, out) })
		},
	}
}

func printDrills(c *cli.Env, all *drill.List) {
	rows := [][]string{{"TIME", "DRILL", "RESULT"}}
	for _, d := range all.Drills {
		rows = append(rows, []string{d.Time.Local().Format(time.DateTime), commandName(d.Drill), d.Result()})
	}
	c.Table(rows)
	for _, path := range all.Unsigned {
		c.Print("INVALID RECORD: %s was modified, or is not signed by this laptop's operator key", path)
	}
	if len(all.Drills) == 0 {
		c.Hint("to see the available drills, run: starling drill --help")
	}
}
