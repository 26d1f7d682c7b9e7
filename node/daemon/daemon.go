package daemon

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/crashlog"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
	"github.com/starling-swarm/starling/node/join"
)

// leaveTimeout limits how long a node takes to announce its shutdown to the swarm. It is short
// because users who switch a robot off do not wait.
const leaveTimeout = 2 * time.Second

// Options holds settings that are not part of the configuration file. The zero value is valid.
type Options struct {
	// OperatorKey makes this an operator's node; see node.Config.
	OperatorKey ed25519.PrivateKey
	// Invite overrides the invite that the configuration names, unless it is nil.
	Invite *join.Invite
	// Applicant is sent with Invite; see node.Config.
	Applicant *join.Applicant
	// JoinOnly is for a node that is stopped as soon as it has joined. It opens no components. It
	// reports no warnings either, because they would not describe the machine's configuration.
	JoinOnly bool
	// FailPoint is for tests; see node.Config.
	FailPoint func(step string)
	// Env is the environment, as from os.Environ. systemd's variables are read from it. It may be
	// nil.
	Env []string
	// Started, if not nil, is called when the node is open and the API is listening, before the
	// node has joined.
	Started func(n *node.Node)
	// Application, if not nil, is the result of node.Supervise. It replaces the driver of the component app.
	Application node.Installer

	retry      bool // this process has made an earlier attempt; see Keep
	warnings   []node.Warning
	mistakes   error              // the error of config.Check; nil if Run was called without a file
	agent      *selfupdate.Config // nil unless this process updates itself
	crashes    *crashlog.Recorder // nil if the process does more than run this node
	monitoring *monitoring
}

// Run runs a node and its API until ctx is cancelled. The node then announces its shutdown to the
// swarm, which takes at most two seconds, and Run returns nil. The components' programs keep
// running. Errors are those of Config, node.New, api.Listen and Node.Run.
func Run(ctx context.Context, c *config.Config, log *slog.Logger, opts Options) error {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if opts.Invite != nil {
		own := *c
		own.Join, c = "", &own
	}
	if opts.JoinOnly {
		bare := *c
		bare.Base, c = true, &bare
	}
	opts.recordCrashes(c, log)
	warnings := append(warnOfMistakes(c, opts.mistakes, log), opts.warnings...)
	cfg, err := Config(c, log)
	cfg.Former = formerComponents(c, log)
	if app := lists.FirstPointer(cfg.Components, func(c node.Component) bool { return c.Name == manifest.DefaultComponent }); app != nil && opts.Application != nil {
		app.Installer, cfg.AnyPort = opts.Application, true // a port conflict must not end the program
		if c.Components[app.Name].Gate.Mode == "" {
			app.Gate = install.NewReleaseGate(install.GateHold, gatePath(c, app.Name))
		}
	}
	programs := len(cfg.Components)
	if _, unjoined := node.SwarmOf(c.Dir); !errors.Is(unjoined, node.ErrNotJoined) || cfg.Invite != nil {
		cfg.Components = withAgent(cfg.Components, opts.agent, c, log)
	}
	if err != nil {
		if err := node.StartPrograms(cfg); err != nil {
			log.Error("cannot start the installed programs", "err", err)
		}
		return &startError{err, cfg}
	}
	if opts.Invite != nil {
		if err := checkSwarm(c, opts.Invite); err != nil {
			return err
		}
		cfg.Invite, cfg.Applicant = opts.Invite, opts.Applicant
	}
	cfg.OperatorKey, cfg.FailPoint, cfg.Warnings, cfg.AtOnce = opts.OperatorKey, opts.FailPoint, slices.Concat(warnings, volatileWarnings(c)), true
	if _, err := node.SwarmOf(c.Dir); err == nil && programs > 0 {
		cfg.AnyPort = cfg.AnyPort || underSystemd(opts.Env)
	}
	opts.monitoring = newMonitoring(c, opts.OperatorKey != nil, log)
	cfg.Amend = opts.monitoring.amend
	if opts.JoinOnly {
		cfg.Amend = func(s *node.Status) { s.Warnings = []node.Warning{} }
	}
	components := announceComponents(&cfg)
	n, err := node.New(cfg)
	if err == nil {
		opts.recordCrashes(c, log) // the directory may be new
		err = errors.Join(serve(ctx, n, c, components, log, opts), n.Close())
	}
	if err != nil {
		return &startError{err, cfg}
	}
	return nil
}

// startError is an error that prevented the node from starting. It carries the node's
// configuration, so that the installed programs can be supervised without a node.
type startError struct {
	error
	cfg node.Config
}

func (n *startError) Unwrap() error { return n.error }

// serve runs the node, the API and the notifications to systemd. When ctx is cancelled, they keep
// running until the node has announced its shutdown to the swarm.
func serve(ctx context.Context, n *node.Node, c *config.Config, components <-chan node.Component, log *slog.Logger, opts Options) error {
	l, err := listen(ctx, c, log)
	if err != nil {
		return err
	}
	systemd, err := newNotifier(opts.Env)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	inner, stop := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx, for the graceful leave
	defer stop()
	g, inner := errgroup.WithContext(inner)
	g.Go(func() error { return n.Run(inner) })
	servePrograms(inner, g, n, components, log)
	g.Go(func() error {
		return l.serve(inner, api.New(n, api.Options{Log: log, Shared: c.APIGroup != "", Alerts: opts.monitoring.alerts}))
	})
	g.Go(func() error { return opts.monitoring.run(inner, n) })
	g.Go(func() error { return systemd.run(inner, n, log) })
	g.Go(func() error { orderShutdown(inner, opts.Env, log); return nil })
	g.Go(func() error {
		defer stop()
		select {
		case <-ctx.Done():
			if context.Cause(ctx) != ErrRestart {
				leave(n, systemd, log)
			}
		case <-inner.Done():
		}
		return nil
	})
	if !opts.retry && l.Listener != nil {
		log.Info("listening", "api", c.API)
	}
	if opts.Started != nil {
		opts.Started(n)
	}
	return errors.Join(g.Wait(), systemd.close())
}

// leave hands over this node's seat, and announces that the node is shutting down. The announcement
// takes at most leaveTimeout. Failures are only logged.
func leave(n *node.Node, systemd *systemdNotifier, log *slog.Logger) {
	systemd.send(log, "STOPPING=1\nSTATUS=shutting down")
	n.Resign(context.Background()) // the caller's context is already cancelled
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	if err := n.Leave(ctx); err != nil {
		log.Warn("cannot announce the shutdown to all members", "err", err)
	}
}

// Check validates everything that Run reads before it opens the node, without affecting a running
// node. It returns notes and warnings for the user.
func Check(c *config.Config) (notes []string, err error) {
	if _, err := Logger(c.Log, io.Discard); err != nil {
		return nil, err
	}
	i, err := Invite(c)
	if err != nil {
		return nil, err
	}
	swarm, joined := node.SwarmOf(c.Dir)
	switch {
	case joined == nil:
		notes = append(notes, fmt.Sprintf("%s belongs to swarm %s", c.Dir, swarm))
	case i != nil:
		notes = append(notes, fmt.Sprintf("would join swarm %s with invite %s, which expires at %s", i.Swarm, i.ID, i.Expires.Format(time.RFC3339)))
		if time.Now().After(i.Expires) {
			notes = append(notes, "warning: the invite has expired, unless this machine's clock is wrong; create another with: starling invite")
		}
	default:
		return nil, joined
	}
	for _, o := range configWarnings(c) {
		notes = append(notes, "warning: "+o)
	}
	for _, w := range volatileWarnings(c) {
		notes = append(notes, "warning: "+w.Text+"; "+w.Next)
	}
	return append(notes, missingProbes(c)...), nil
}
