package daemon

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/freeze"
)

// freezeRetry is the delay before the freeze service tries to listen again.
const freezeRetry = time.Second

// ServeFreeze runs the freeze service for a configuration file until ctx is cancelled. The service
// receives, stores and forwards the signed tokens that freeze updates, and runs the "halt" hooks.
// The service is a separate process, so it works regardless of the node's state. If the node has
// not joined a swarm yet, ServeFreeze waits for it to join. env is the environment, in the format
// of os.Environ.
func ServeFreeze(ctx context.Context, file string, env []string, stderr io.Writer) error {
	c, err := loadGood(file, env)
	if err != nil {
		return err
	}
	f := &freezeService{file: file, env: env, c: c}
	if f.log, err = Logger(c.Log, stderr); err != nil {
		return err
	}
	if f.systemd, err = newNotifier(env); err != nil {
		return err
	}
	defer f.hooks.Wait()
	watchdogTicks, stop := f.systemd.watchdogTicks()
	defer stop()
	for f.watchdogTicks = watchdogTicks; ctx.Err() == nil; f.reload() {
		err := f.serve(ctx)
		if err == nil || errors.Is(err, freeze.ErrMoved) {
			continue
		}
		f.log.Warn("the freeze service cannot receive freeze commands; retrying", "err", err)
		f.systemd.send(f.log, "READY=1\nWATCHDOG=1\nSTATUS=not listening: "+reason(err))
		async.Sleep(ctx, freezeRetry)
	}
	return f.systemd.close()
}

// loadGood loads a configuration file. If the file is invalid, it loads the saved copy of the last
// valid configuration instead (see LastGood).
func loadGood(file string, env []string) (*config.Config, error) {
	c, err := config.Load(file, env)
	if err != nil && exists(file) {
		if last, also := config.Load(LastGood(file), env); also == nil {
			return last, nil
		}
	}
	return c, err
}

type freezeService struct {
	file          string
	env           []string
	c             *config.Config
	log           *slog.Logger
	systemd       *systemdNotifier
	watchdogTicks <-chan time.Time
	hooks         sync.WaitGroup
}

// reload rereads the configuration file, because users rarely remember to restart this service
// after they change the file.
func (f *freezeService) reload() {
	c, err := loadGood(f.file, f.env)
	if err != nil {
		f.log.Warn("invalid configuration; using the previous configuration", "err", reason(err))
		return
	}
	f.c = c
}

func controlHost(c *config.Config) string {
	host, _, _ := net.SplitHostPort(c.Listen.Control) // Load has validated it
	return host
}

func (f *freezeService) serve(ctx context.Context) error {
	s, err := freeze.Open(freeze.Config{
		Dir: statedir.Dir(f.c.Dir), Host: controlHost(f.c), Log: f.log, Alive: f.alive, Changed: func(t halt.Token) { f.changed(ctx, t) },
	})
	if err != nil {
		return err
	}
	f.systemd.send(f.log, "READY=1\nSTATUS=updates are not frozen")
	return errors.Join(s.Run(ctx), s.Close())
}

func (f *freezeService) alive() {
	select {
	case <-f.watchdogTicks:
		f.systemd.send(f.log, "WATCHDOG=1")
	default:
	}
}

// changed logs a newly received token and updates the service's systemd status. If the token
// freezes updates, changed also runs the "halt" hooks of all components concurrently.
func (f *freezeService) changed(ctx context.Context, t halt.Token) {
	if !t.Halted {
		f.log.Info("updates are unfrozen")
		f.systemd.send(f.log, "STATUS=updates are not frozen")
		return
	}
	f.log.Info("updates are frozen", "reason", t.Reason)
	f.systemd.send(f.log, "STATUS=updates are frozen: "+strings.Join(strings.Fields(t.Reason), " "))
	f.reload()
	for name, comp := range f.c.Components {
		if comp.Hooks == "" {
			continue
		}
		f.hooks.Go(func() {
			hooks := install.Hooks{Dir: comp.Hooks, Launcher: launcher(name, comp.Dir, f.log)}
			if err := hooks.Run(ctx, install.HookInput{Point: install.Halted, Component: name, Reason: t.Reason}); err != nil {
				f.log.Error("a freeze hook failed", "component", name, "err", err)
			}
		})
	}
}
