package joincmd

import (
	"context"
	"io"
	"runtime"

	"github.com/starling-swarm/starling/cmd/internal/background"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/daemon"
)

// operatorSocket returns the operator's directory and the path of its node's API socket.
func operatorSocket(c *cli.Env) (swarmdir.Dir, string, error) {
	c.Addr = "" // these commands act on the directory's own node
	h, err := operatorHome(c)
	if err != nil {
		return "", "", err
	}
	socket, err := c.Socket()
	return h, socket, err
}

// startDetached implements "starling agent --detach".
func startDetached(ctx context.Context, c *cli.Env) error {
	h, socket, err := operatorSocket(c)
	if err != nil {
		return err
	}
	running, err := background.Running(ctx, socket)
	if err == nil && !running {
		if _, err = h.ConfigFile(); err == nil {
			err = cli.StartNode(ctx, c, h)
		}
	}
	if err != nil {
		return err
	}
	return (&agentService{c: c}).detachedResult(true, "The node is running. Its log is "+h.Path(background.LogFile)+".")
}

// serveDetached is the process that cli.StartNode starts.
func serveDetached(ctx context.Context, c *cli.Env) error {
	h, socket, err := operatorSocket(c)
	if err != nil {
		return err
	}
	return background.Serve(ctx, h, socket, c.In, c.Out, func(ctx context.Context, o daemon.Options, log io.Writer) error {
		return runOperatorNode(ctx, c, h, o, log)
	})
}

// findBackgroundNode applies act to a detached node, and returns the directory's service. If there is a
// detached node, the machine needs no service manager.
func findBackgroundNode(ctx context.Context, c *cli.Env, act func(context.Context, string) (bool, error)) (*agentService, error) {
	h, socket, err := operatorSocket(c)
	if err != nil {
		return nil, err
	}
	detached, err := act(ctx, socket)
	if err != nil {
		return nil, err
	}
	s, err := c.Machine.AgentService(ctx, runtime.GOOS, h)
	if err != nil && !detached {
		return nil, problem.New(problem.Of(err).Code, "to start the node, run: starling agent --detach"+c.DirFlag(h), "no detached node is running for %s; %s", h, problem.Of(err).Reason)
	}
	return &agentService{s, c, h, detached}, nil
}

func (s *agentService) detachedResult(running bool, text string) error {
	return s.c.Result(AgentServiceResult{Schema: "starling.agent-service/v1", Running: running, Detached: true}, func() { s.c.Print("%s", text) })
}
