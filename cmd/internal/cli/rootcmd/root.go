package rootcmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/benchcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/configcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/democmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/doctorcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/drillcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/freezecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/inspectcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/invitecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/joincmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/keycmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/nodecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/operatorcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/planflags"
	"github.com/starling-swarm/starling/cmd/internal/cli/promotecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/recovercmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasecmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/reportcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/robotcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/rolloutcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/shipcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/swarmcmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/uicmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/voterscmd"
	"github.com/starling-swarm/starling/cmd/internal/cli/watchcmd"
)

// New returns the whole command tree.
func New(c *cli.Env) *cobra.Command {
	root := &cobra.Command{
		Use:   "starling",
		Short: "Serverless, peer-to-peer OTA updates for robot fleets",
		Long: `Starling delivers over-the-air (OTA) updates to robot fleets, peer to peer and
without a server. You sign a release on your laptop, and the robots share it,
update in stages, check their health, and roll back if the release fails.

Getting started:
  starling demo                       see a whole swarm run on this machine
  starling init NAME                  create a swarm on your laptop
  starling invite --uses 4            create an invite for four robots
  sudo starling join FILE --service   join the swarm (run on each robot)
  starling bootstrap --voters N       only with fewer than four robots
  starling ship PATH --version 1.0    build a release and roll it out`,
		Example: `  starling status
  starling ship ./build --version 1.5.0
  starling rollout explain`,
		SilenceErrors: true, SilenceUsage: true,
		RunE: cli.HelpOrUnknown,
	}
	c.AddGlobalFlags(root)
	act := (&uicmd.Runner{Env: c, Root: New}).Open
	root.AddCommand(
		swarmcmd.NewInit(c), swarmcmd.NewBootstrap(c), voterscmd.New(c), swarmcmd.NewSwarm(c),
		joincmd.NewAgent(c), joincmd.NewJoin(c), joincmd.NewAdopt(c),
		invitecmd.NewInvite(c), nodecmd.NewNode(c), nodecmd.NewPin(c),
		releasecmd.NewRelease(c), shipcmd.NewShip(c), shipcmd.NewComponent(c), promotecmd.New(c), reportcmd.NewReport(c), benchcmd.NewBench(c),
		configcmd.NewConfig(c), configcmd.NewSecret(c),
		rolloutcmd.NewRollout(c, watchcmd.NewWatch(c, act), watchcmd.NewWait(c)), rolloutcmd.NewRollback(c), watchcmd.NewWatch(c, act), freezecmd.NewFreeze(c),
		inspectcmd.NewStatus(c), inspectcmd.NewMetrics(c), inspectcmd.NewLogs(c), inspectcmd.NewAlerts(c),
		inspectcmd.NewAudit(c), inspectcmd.NewPreserve(c), doctorcmd.NewDoctor(c),
		robotcmd.NewProgram(c), robotcmd.NewLock(c), robotcmd.NewCondition(c), robotcmd.NewStore(c), robotcmd.NewDriver(c),
		keycmd.NewKey(c), operatorcmd.NewOperator(c), recovercmd.NewRestore(c), recovercmd.NewRecover(c),
		uicmd.NewUI(c, act), uicmd.NewRecord(c),
		democmd.NewDemo(c), democmd.NewTry(), drillcmd.NewDrill(c, drillcmd.Commands{Renew: keycmd.NewRenew, Ship: shipcmd.NewShip}),
		versionCommand(c), exitCodesCommand(), systemFilesCommand(),
	)
	eachCommand(root, func(cmd *cobra.Command) {
		completeNames(c, cmd)
		planflags.ApplyRepeatRules(cmd, onceFlags, func(warning string) { c.FlagWarnings = append(c.FlagWarnings, warning) })
		if slices.Contains(nodeOptional, strings.TrimPrefix(cmd.CommandPath(), "starling ")) {
			annotations := map[string]string{cli.NodeOptional: "yes"}
			maps.Copy(annotations, cmd.Annotations) // commands share their maps
			cmd.Annotations = annotations
		}
	})
	root.SetHelpCommand(helpCommand(root))
	groupCommands(root)
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		cmd.Print(usage(cmd, helpWidth(c.Out), false))
		return nil
	})
	return root
}

// nodeOptional lists the commands that get the annotation cli.NodeOptional.
var nodeOptional = []string{
	"agent", "doctor", "freeze", "key ls", "key renew", "release build", "release check", "release diff", "release sign", "restore", "swarm ls",
}

// onceFlags lists the flags that must not be repeated. A user who repeats one of them expects both
// values to apply, but only the last would.
var onceFlags = []string{"adopt", "check", "file", "group", "model", "replaces", "role", "settings", "site"}

// eachCommand calls visit for cmd and for all its subcommands that appear in help.
func eachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			eachCommand(sub, visit)
		}
	}
}
