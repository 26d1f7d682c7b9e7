package cli

import (
	"context"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/background"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

// NodeOptional is the annotation of commands that are useful without the local node, and therefore do
// not offer to start it.
const NodeOptional = "node-optional"

// Attended reports whether a person sees the command's output and can respond to a prompt. That is
// not so for a script that redirects any stream, or for a background job of the shell.
func Attended(c *Env) bool {
	in, ok := c.Terminal()
	if !ok || !isTerminal(c.Err) || !isTerminal(c.Out) || c.JSON || c.Quiet {
		return false
	}
	group, err := unix.IoctlGetInt(int(in.Fd()), unix.TIOCGPGRP) // it fails unless this is the controlling terminal
	return err != nil || group == unix.Getpgrp()
}

// offerNode offers to start the operator's node if it is not running. If the user declines, the
// command's first request reports the stopped node.
func offerNode(c *Env, cl *api.Client) error {
	h, err := c.Home()
	if err != nil || c.Addr != "" || safefile.Missing(h.Path(swarmdir.OperatorFile)) || !Attended(c) {
		return nil
	}
	probe, cancel := context.WithTimeout(c.Signal, warningsTimeout)
	defer cancel()
	if _, err := cl.Health(probe); !background.NoListener(err) {
		return nil
	}
	if !c.Yes {
		if yes, err := Offer(c, "This laptop's node is not running. Start it in the background?"+swarmSuffix(c)); !yes {
			return err
		}
	}
	return StartNode(c.Signal, c, h)
}

// EnsureNode selects the swarm directory h for the rest of the command, starts its node unless that is running,
// and returns the client for it.
func EnsureNode(ctx context.Context, c *Env, h swarmdir.Dir) (*api.Client, error) {
	selected := *c
	selected.Dir, selected.Swarm, selected.Addr = string(h), "", ""
	socket, err := selected.Socket()
	if err != nil {
		return nil, err
	}
	probe := api.Dial(socket)
	defer probe.Close()
	if _, err := probe.Health(ctx); background.NoListener(err) {
		if err := StartNode(ctx, c, h); err != nil {
			return nil, err
		}
	}
	c.Dir, c.Swarm, c.Addr = string(h), "", ""
	return c.Client()
}

// StartNode starts the operator's node of h as a detached process, and returns when it is ready.
func StartNode(ctx context.Context, c *Env, h swarmdir.Dir) error {
	dir, err := filepath.Abs(h.Path())
	if err != nil {
		return err
	}
	if err := h.CheckOwner(); err != nil {
		return err
	}
	key, err := c.Keys().Open(h, trust.RoleOperator)
	if err != nil {
		return err
	}
	if err := background.Start(ctx, swarmdir.Dir(dir), key); err != nil {
		return err
	}
	c.Note("Started the node in the background. To stop it, run: starling agent stop%s", c.DirFlag(h))
	if note := h.PortNote(); note != "" {
		c.Note("%s", note)
	}
	return nil
}
