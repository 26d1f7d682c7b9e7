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

// listenAgain is how often a socket is tried that the disk has not taken.
const listenRetry = 10 * time.Second

// A socket is where the local API listens. On a disk that is full or read-only there is none
// yet: the robot needs its node all the same, and starling's commands find it at the spare one.
type socket struct {
	net.Listener // nil while there is none
	spare        net.Listener
	c            *config.Config
	log          *slog.Logger
}

// listen opens the socket of the configuration, and lets its group in.
func listen(ctx context.Context, c *config.Config, log *slog.Logger) (*socket, error) {
	s := &socket{c: c, log: log}
	var err error
	s.Listener, err = s.open(ctx, c.API)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		p, who := api.ProblemOf(err), "the application cannot ask this node"
		if s.spare, err = s.open(ctx, api.Spare(c.API)); err != nil {
			who += ", and starling status cannot either"
		}
		log.Error(who, "err", p.Reason, "next", p.Next)
		return s, nil
	}
	return s, err
}

func (s *socket) open(ctx context.Context, path string) (net.Listener, error) {
	l, err := api.Listen(ctx, path)
	if err == nil && s.c.APIGroup != "" {
		if err := api.Share(path, s.c.APIGroup); err != nil { // the owner can still ask, and the robot needs its node
			s.log.Error("only the owner may use the local API", "err", err)
		}
	}
	return l, err
}

// Close is no error if there is no socket.
func (s *socket) Close() error {
	var errs []error
	for _, l := range []net.Listener{s.Listener, s.spare} {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}

// serve answers until ctx ends, once there is a socket.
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
					s.log.Debug("no local API yet", "err", err)
					continue
				}
				s.Listener = l
			}
		}
		return a.Serve(ctx, s.Listener)
	})
	return g.Wait()
}
