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
		Use: "init", Short: "Write a scenario of your living swarm", Args: exactArgs(0),
		Long: `Ask the node on this machine for its swarm, and write a scenario in which that gets its next
release: members by model and labels, who is off, the size of the images, and the links as
the node has measured them since it started. Nothing in the swarm changes.`,
		Example: `  netsim init -o orchard.yaml
  netsim run orchard.yaml --advise`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			socket, err := socketOf(home, addr)
			if err != nil {
				return err
			}
			l, err := readLiveSwarm(cmd.Context(), socket, component)
			if err != nil {
				return fmt.Errorf("ask the node at %s: %w; starling status says whether it runs", socket, err)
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
			_, err = plain.Fprintf(cmd.OutOrStdout(), "%s is written; its first lines say what is guessed\nnext: netsim run %s\n", out, human.ShellQuote(out))
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&home, "dir", "", "the swarm's `directory` (default $STARLING_HOME, or this user's only one)")
	f.StringVar(&addr, "addr", "", "the socket of any member's node, unix:`PATH`")
	f.StringVarP(&out, "out", "o", "", "write to this new `file` (default standard output)")
	f.StringVar(&component, "component", manifest.DefaultComponent, "the component whose images are the measure")
	return cmd
}

func writeNew(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return usagef("%s is there already: name another file, or remove it", path)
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
		return "", usagef("found no swarm, or several: name one with --dir or --addr; netsim help scenario says how to write one by hand")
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
