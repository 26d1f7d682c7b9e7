package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/join"
)

// queryTimeout limits the total time of all requests to the node.
const queryTimeout = 30 * time.Second

func initCommand() *cobra.Command {
	var home, addr, out, component string
	cmd := &cobra.Command{
		Use: "init", Short: "Generate a scenario from your running swarm", Args: exactArgs(0),
		Long: `Generate a scenario in which your swarm installs its next release.

The command queries the node on this machine for the members with their models
and labels, the offline members, the image sizes, and the link rates measured
since the node started. It changes nothing in the swarm.`,
		Example: `  netsim init -o orchard.yaml
  netsim run orchard.yaml --advise`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			socket, err := socketOf(home, addr)
			if err != nil {
				return err
			}
			l, err := readLiveSwarm(cmd.Context(), socket, component)
			if err != nil {
				return fmt.Errorf("cannot query the node at %s: %w; to check that the node is running, run: starling status", socket, err)
			}
			text, err := l.scenario()
			if err != nil {
				return err
			}
			if out == "" {
				_, err = cmd.OutOrStdout().Write(text)
				return err
			}
			if err := writeNew(out, text); err != nil {
				return err
			}
			_, err = plain.Fprintf(cmd.OutOrStdout(), "Wrote %s. The comments at the top list the estimated values.\nhint: netsim run %s\n", out, human.ShellQuote(out))
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&home, "dir", "", "swarm `directory` (default $STARLING_HOME, or your only swarm)")
	f.StringVar(&addr, "addr", "", "API socket of any member's node, as unix:`PATH`")
	f.StringVarP(&out, "out", "o", "", "write the scenario to this new `file` (default standard output)")
	f.StringVar(&component, "component", manifest.DefaultComponent, "take the image sizes from this component")
	return cmd
}

func writeNew(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return usagef("%s already exists: choose another file, or remove it", path)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// socketOf returns the API socket of the operator's node. It searches in the same way as the
// starling command.
func socketOf(home, addr string) (string, error) {
	if addr != "" {
		return strings.TrimPrefix(addr, "unix:"), nil
	}
	key, err := (&keyring{home: home}).find()
	if err == nil {
		_, err = os.Stat(filepath.Dir(key))
	}
	if err != nil {
		return "", usagef("found no swarm, or more than one: select one with --dir or --addr; to write a scenario manually, see: netsim help scenario")
	}
	return filepath.Join(config.StateDir(cmp.Or(strings.TrimSuffix(key, keyFile), ".")), "api.sock"), nil
}

func readLiveSwarm(ctx context.Context, socket, component string) (*liveSwarm, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c := api.Dial(socket)
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	releases, err := c.Releases(ctx)
	if err != nil {
		return nil, err
	}
	l := &liveSwarm{status: status, members: nodes.Nodes, component: component}
	var newest string
	for _, r := range releases.Releases {
		if r.Component == component && len(r.Variants) > 0 {
			newest = r.Digest.String()
		}
	}
	if newest == "" {
		return l, nil
	}
	doc, err := c.Document(ctx, join.ReleaseDocument, newest)
	if err == nil {
		l.newest, err = manifest.DecodeRelease(doc)
	}
	return l, err
}
