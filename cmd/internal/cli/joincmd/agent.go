package joincmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"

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
	var freezeService, service, detach, detached bool
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run this machine's node, in the foreground or the background",
		Long: `Run this machine's node until it is interrupted. The node notifies the other
members when it shuts down.

With operator.yaml, this is the operator's node. It admits robots, and publishes
and seeds releases. It needs the passphrase of operator.key. You can stop it at
any time, and the swarm continues without it.

With --detach, the operator's node runs in the background until "starling agent
stop" or a reboot, and logs to agent.log in the swarm directory. The command
exits when the node is ready. On a terminal, every command that needs the node
offers to start it in this way.

With --service, systemd or launchd runs the operator's node in the background,
and the command exits. The passphrase is not stored, so run the command again
after a reboot. With --passphrase-file, the service reads that file instead, and
starts automatically at each login, or for root at each boot.

With robot.yaml, this is a robot's node. starlingd runs the same node without
the operator's commands.`,
		Example: `  starling agent
  starling agent --detach
  starling agent --service --passphrase-file secret.txt`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case detach && (service || file != "" || freezeService):
				return problem.New(api.Usage, "select the swarm with --swarm or --dir", "--detach cannot be used with --service, --config or --freeze-service")
			case detach:
				return startDetached(cmd.Context(), c)
			case detached:
				return serveDetached(cmd.Context(), c)
			case !service:
				return runAgent(cmd.Context(), c, file, freezeService)
			case file != "" || freezeService:
				return problem.New(api.Usage, "select the swarm with --dir", "--service cannot be used with --config or --freeze-service")
			}
			return startAgentService(cmd.Context(), c)
		},
	}
	cmd.AddCommand(agentStatus(c), agentStop(c))
	cmd.Flags().BoolVar(&detach, "detach", false, "run the operator's node in the background, without a service manager")
	cmd.Flags().BoolVar(&detached, "detached-process", false, "be the process that --detach starts")
	cmd.Flags().Lookup("detached-process").Hidden = true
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
	if filepath.Base(file) == swarmdir.OperatorFile {
		return runOperatorNode(ctx, c, swarmdir.Dir(filepath.Dir(file)), daemon.Options{}, c.Err)
	}
	return daemon.Keep(ctx, file, os.Environ(), c.Err, func(*config.Config, *slog.Logger) (daemon.Options, error) { return daemon.Options{}, nil })
}

// runOperatorNode runs the operator's node of h. It opens the operator key unless o has it.
func runOperatorNode(ctx context.Context, c *cli.Env, h swarmdir.Dir, o daemon.Options, logTo io.Writer) error {
	if err := refuseLostState(h); err != nil {
		return err
	}
	return h.OnFreePorts(func(env []string, savePorts func() error) error {
		return daemon.Keep(ctx, h.Path(swarmdir.OperatorFile), env, logTo, func(_ *config.Config, log *slog.Logger) (_ daemon.Options, err error) {
			if o.OperatorKey == nil {
				o.OperatorKey, err = c.Keys().Open(h, trust.RoleOperator)
			}
			return daemon.Options{OperatorKey: o.OperatorKey, Started: func(n *node.Node) {
				if err := savePorts(); err != nil {
					log.Warn("cannot save the ports, so they may change at the next start", "err", err)
				} else if note := h.PortNote(); note != "" {
					log.Info(note)
				}
				if o.Started != nil {
					o.Started(n)
				}
			}}, err
		})
	})
}

// refuseLostState returns an error if an operator's node has lost its state directory. Without this
// check, the node would start with a new key that the swarm does not know. The error explains how
// to restore the node from a backup or with the operator's key.
func refuseLostState(h swarmdir.Dir) error {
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
