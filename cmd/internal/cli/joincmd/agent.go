package joincmd

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
)

// NewAgent returns "starling agent".
func NewAgent(c *cli.Env) *cobra.Command {
	var file string
	var freezeService, service bool
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run this machine's node, in the foreground or as a service",
		Long: `Run this machine's node until it is interrupted. The node notifies the other
members when it shuts down.

With operator.yaml, this is the operator's node. It admits robots, and publishes
and seeds releases. It needs the passphrase of operator.key. You can stop it at
any time, and the swarm continues without it.

With --service, systemd or launchd runs the operator's node in the background,
and the command exits. The passphrase is not stored, so run the command again
after a reboot. With --passphrase-file, the service reads that file instead, and
starts automatically at each login, or for root at each boot.

With robot.yaml, this is a robot's node. starlingd runs the same node without
the operator's commands.`,
		Example: `  starling agent
  starling agent --service --passphrase-file secret.txt
  starling agent --config robot.yaml`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case !service:
				return runAgent(cmd.Context(), c, file, freezeService)
			case file != "" || freezeService:
				return problem.New(api.Usage, "select the swarm with --dir", "--service cannot be used with --config or --freeze-service")
			}
			return startAgentService(cmd.Context(), c)
		},
	}
	cmd.AddCommand(agentStatus(c), agentStop(c))
	cmd.Flags().BoolVar(&service, "service", false, "run the operator's node in the background, as a service of this user")
	cmd.Flags().StringVar(&file, "config", "", "configuration `file` (default operator.yaml or robot.yaml in the swarm directory)")
	cmd.Flags().BoolVar(&freezeService, "freeze-service", false, "run only the service that receives \"starling freeze\", instead of the node (it freezes updates and is not a safety function)")
	return cmd
}

func runAgent(ctx context.Context, c *cli.Env, file string, freezeService bool) error {
	if file == "" {
		h, err := c.Home()
		if err != nil {
			return err
		}
		if file, err = h.ConfigFile(); err != nil {
			return err
		}
	}
	file, err := filepath.Abs(file) // paths derived from it are passed to other processes
	if err != nil {
		return err
	}
	if freezeService {
		return daemon.ServeFreeze(ctx, file, os.Environ(), c.Err)
	}
	if err := refuseLostState(swarmdir.Dir(filepath.Dir(file)), filepath.Base(file)); err != nil {
		return err
	}
	env := os.Environ()
	if filepath.Base(file) == swarmdir.OperatorFile { // the variable selects a swarm, and must not override the key "swarm"
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, cli.SwarmVariable+"=") })
	}
	return daemon.Keep(ctx, file, env, c.Err, func(*config.Config, *slog.Logger) (o daemon.Options, err error) {
		if filepath.Base(file) == swarmdir.OperatorFile {
			o.OperatorKey, err = c.Keys().Open(swarmdir.Dir(filepath.Dir(file)), trust.RoleOperator)
		}
		return o, err
	})
}

// refuseLostState returns an error if an operator's node has lost its state directory. Without this
// check, the node would start with a new key that the swarm does not know. The error explains how
// to restore the node from a backup or with the operator's key.
func refuseLostState(h swarmdir.Dir, name string) error {
	if name != swarmdir.OperatorFile {
		return nil
	}
	cfg, err := config.Load(h.Path(swarmdir.OperatorFile), os.Environ())
	if err != nil {
		return nil // the daemon reports invalid files
	}
	if _, err := node.SwarmOf(cfg.Dir); !errors.Is(err, node.ErrNotJoined) && !errors.Is(err, node.ErrDamaged) {
		return nil
	}
	return problem.New(api.Refused, "to restore from a file written by starling key backup, run: starling restore FILE\nto restore with these keys through a robot's agent, run: starling restore --addr unix:SOCKET",
		"the node's state in %s is missing or damaged, including its identity in the swarm", cfg.Dir)
}
