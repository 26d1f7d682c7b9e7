package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// listenRetry is the interval between attempts to create the socket on a full or read-only disk.
const listenRetry = 10 * time.Second

// A socket is the listener of the local API. If the socket file cannot be created, as on a full or
// read-only disk, the node runs anyway. The starling command then reaches it at a fallback path
// (see api.Spare).
type socket struct {
	net.Listener // nil until the socket exists
	spare        net.Listener
	c            *config.Config
	log          *slog.Logger
}

// listen opens the configured API socket, and gives the Unix group in api_group access to it.
func listen(ctx context.Context, c *config.Config, log *slog.Logger) (*socket, error) {
	s := &socket{c: c, log: log}
	var err error
	s.Listener, err = s.open(ctx, c.API)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		p, msg := api.ProblemOf(err), "cannot open the local API socket, so programs cannot reach this node"
		if s.spare, err = s.open(ctx, api.Spare(c.API)); err != nil {
			msg += "; starling status cannot reach it either"
		}
		log.Error(msg, "err", p.Reason, "next", p.Next)
		return s, nil
	}
	return s, err
}

func (s *socket) open(ctx context.Context, path string) (net.Listener, error) {
	l, err := api.Listen(ctx, path)
	if err == nil && s.c.APIGroup != "" {
		if err := api.Share(path, s.c.APIGroup); err != nil { // the owner still has access, and the node must run
			s.log.Error("only the owner may use the local API", "err", err)
		}
	}
	return l, err
}

// Close closes the listeners that exist.
func (s *socket) Close() error {
	var errs []error
	for _, l := range []net.Listener{s.Listener, s.spare} {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}

// serve serves the API until ctx is cancelled. If the socket could not be created earlier, serve
// periodically tries to create it.
func (s *socket) serve(ctx context.Context, a *api.Server) error {
	g, ctx := errgroup.WithContext(ctx)
	if s.spare != nil {
		g.Go(func() error { return a.Serve(ctx, s.spare) })
	}
	g.Go(func() error {
		tick := time.NewTicker(listenRetry)
		defer tick.Stop()
		for s.Listener == nil {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
				l, err := s.open(ctx, s.c.API)
				if err != nil {
					s.log.Debug("the local API is not available yet", "err", err)
					continue
				}
				s.Listener = l
			}
		}
		return a.Serve(ctx, s.Listener)
	})
	return g.Wait()
}
