package joincmd

import (
	"context"
	"errors"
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
	var freezeService bool
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run this machine's node in the foreground, the operator's or a robot's",
		Long: `Run this machine's node until it is interrupted; then it tells the others. With
operator.yaml it is the operator's node: it lets robots in, publishes and seeds,
and needs the passphrase of operator.key. With robot.yaml it is a robot; starlingd
does the same with less around it.

The operator's node may be switched off at any time: the swarm goes on.`,
		Example: `  starling agent
  starling agent --dir ./orchard --passphrase-file secret.txt
  starling agent --config robot.yaml`,
		Args:        cobra.NoArgs,
		Annotations: cli.Endless,
		RunE:        func(cmd *cobra.Command, _ []string) error { return runAgent(cmd.Context(), c, file, freezeService) },
	}
	cmd.Flags().StringVar(&file, "config", "", "the configuration `file` (default operator.yaml or robot.yaml in the swarm's directory)")
	cmd.Flags().BoolVar(&freezeService, "freeze-service", false, "run no node, but what hears \"starling freeze\" beside it; that freezes updates, and is no safety function")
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
	return daemon.Keep(ctx, file, os.Environ(), c.Err, func(*config.Config, *slog.Logger) (o daemon.Options, err error) {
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
	return problem.New(api.Refused, "starling restore FILE, which starling key backup wrote; or with these keys, through a robot's agent: starling restore --addr unix:SOCKET",
		"the node's state is gone from %s, and with it who this machine was in the swarm", cfg.Dir)
}

// runNode runs a node and its API until ctx is done, with the configured logging.
func runNode(ctx context.Context, c *cli.Env, cfg *config.Config, o daemon.Options) error {
	log, err := daemon.Logger(cfg.Log, c.Err)
	if err != nil {
		return err
	}
	return daemon.Run(ctx, cfg, log, o)
}
