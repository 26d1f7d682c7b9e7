package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
)

func (c *cli) agentCommand() *cobra.Command {
	var file string
	var apart bool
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
		Annotations: endless,
		RunE:        func(cmd *cobra.Command, _ []string) error { return c.agent(cmd.Context(), file, apart) },
	}
	cmd.Flags().StringVar(&file, "config", "", "the configuration `file` (default operator.yaml or robot.yaml in the swarm's directory)")
	cmd.Flags().BoolVar(&apart, "freeze-service", false, "run no node, but what hears \"starling freeze\" beside it; that freezes updates, and is no safety function")
	return cmd
}

func (c *cli) agent(ctx context.Context, file string, apart bool) error {
	if file == "" {
		h, err := c.home()
		if err != nil {
			return err
		}
		if file, err = h.config(); err != nil {
			return err
		}
	}
	file, err := filepath.Abs(file) // what it names goes to other processes
	if err != nil {
		return err
	}
	if apart {
		return daemon.ServeFreeze(ctx, file, os.Environ(), c.err)
	}
	if err := home(filepath.Dir(file)).refuseLostState(filepath.Base(file)); err != nil {
		return err
	}
	return daemon.Keep(ctx, file, os.Environ(), c.err, func(*config.Config, *slog.Logger) (o daemon.Options, err error) {
		if filepath.Base(file) == operatorFile {
			o.OperatorKey, err = c.openKey(home(filepath.Dir(file)), "operator")
		}
		return o, err
	})
}

// refuseLostState refuses to run an operator's node that has lost its state: it would be a stranger
// with a new key. With the operator's key there is a way back.
func (h home) refuseLostState(name string) error {
	if name != operatorFile {
		return nil
	}
	cfg, err := config.Load(h.path(operatorFile), os.Environ())
	if err != nil {
		return nil // the daemon says what is wrong with the file
	}
	if _, err := node.SwarmOf(cfg.Dir); !errors.Is(err, node.ErrNotJoined) && !errors.Is(err, node.ErrDamaged) {
		return nil
	}
	return problem(api.Refused, "starling restore FILE, which starling key backup wrote; or with these keys, through a robot's agent: starling restore --addr unix:SOCKET",
		"the node's state is gone from %s, and with it who this machine was in the swarm", cfg.Dir)
}

// runNode runs a node and its API until ctx ends, and logs as the configuration
// says.
func (c *cli) runNode(ctx context.Context, cfg *config.Config, o daemon.Options) error {
	log, err := daemon.Logger(cfg.Log, c.err)
	if err != nil {
		return err
	}
	return daemon.Run(ctx, cfg, log, o)
}
