package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/programsocket"
)

// A programSocket serves the part of the API that one component's program may use.
type programSocket struct {
	component, path string
	log             *slog.Logger
	listener        net.Listener // nil until the socket exists
}

// servePrograms serves the sockets of the components in g, until ctx ends. It returns once it has opened the
// sockets of the components that exist already. The node runs without a socket that it cannot create.
func servePrograms(ctx context.Context, g *errgroup.Group, n *node.Node, components <-chan node.Component, log *slog.Logger) {
	open := func(c node.Component) {
		s := &programSocket{component: c.Name, log: log}
		switch d := c.Installer.(type) {
		case *install.DirSlot:
			s.path = d.Socket()
		case *install.Unit:
			s.path = d.Socket()
		case *install.Script:
			s.path = d.Socket()
		default:
			return
		}
		if err := s.listen(ctx); err != nil {
			log.Warn("cannot open the program's socket, so it cannot use $"+programsocket.Variable, "component", c.Name, "err", err)
		}
		g.Go(func() error { return s.serve(ctx, n) })
	}
	for len(components) > 0 {
		open(<-components)
	}
	g.Go(func() error {
		for {
			select {
			case c := <-components:
				open(c)
			case <-ctx.Done():
				return nil
			}
		}
	})
}

func (s *programSocket) listen(ctx context.Context) error {
	if err := programsocket.CreateDirs(s.path); err != nil {
		return err
	}
	l, err := api.Listen(ctx, s.path)
	if err != nil {
		return err
	}
	if err := os.Chmod(s.path, programsocket.Mode); err != nil {
		return errors.Join(err, l.Close())
	}
	s.listener = l
	return nil
}

// serve serves the socket until ctx ends, and keeps trying to create it if it is missing.
func (s *programSocket) serve(ctx context.Context, n *node.Node) error {
	for s.listener == nil {
		if !async.Sleep(ctx, listenRetry) {
			return nil
		}
		if err := s.listen(ctx); err != nil {
			s.log.Debug("the program's socket is not available yet", "component", s.component, "err", err)
		}
	}
	return api.New(n, api.Options{Log: s.log, Component: s.component}).Serve(ctx, s.listener)
}
