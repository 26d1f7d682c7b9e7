package daemon

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/machine/crashlog"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/reaper"
)

// If the node cannot start, the service retries with exponential backoff from firstPause to
// longestPause.
const (
	firstPause   = 5 * time.Second
	longestPause = time.Minute
)

// Keep runs the node that a configuration file describes, until ctx is cancelled. The callback
// prepare is called once, after the file has been loaded, and returns the options for Run.
//
// Without systemd, Keep returns every error. Under systemd (env has NOTIFY_SOCKET), Keep returns
// only the errors that it does not handle as described below.
//
// Keep retries after faults that must be fixed outside the process, such as a port in use, a locked
// directory, a used-up invite or an invalid first configuration. Meanwhile "systemctl status" shows
// the fault and what to do. If the process exited instead, its restarts could fill the journal for
// weeks. If a later configuration is invalid, the last valid configuration stays in effect and the
// status names the mistake.
//
// Keep adapts runtime.GOMAXPROCS to the node's load, unless env sets GOMAXPROCS. It records a crash of
// the process, which the next start reports. As process 1, it reaps orphans.
func Keep(ctx context.Context, file string, env []string, stderr io.Writer, prepare func(*config.Config, *slog.Logger) (Options, error)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go adaptGOMAXPROCS(ctx, env)
	if os.Getpid() == 1 {
		go reaper.Run(ctx, reaper.Delay)
	}
	var crashes crashlog.Recorder
	run := newAttempt(file, env, stderr, func(c *config.Config, log *slog.Logger) (Options, error) {
		o, err := prepare(c, log)
		o.crashes = &crashes
		return o, err
	})
	err := keep(ctx, run, env, stderr, firstPause)
	if unrecorded := crashes.Stop(); unrecorded != nil { // not deferred, because a panic is no clean exit
		fmt.Fprintln(stderr, "warning: the next start may report this exit as a crash:", unrecorded)
	}
	return err
}

func keep(ctx context.Context, run func(context.Context) error, env []string, stderr io.Writer, pause time.Duration) error {
	systemd, err := newNotifier(env)
	if err != nil {
		return err
	}
	log, err := Logger(config.Log{Level: "info", Format: "text"}, stderr)
	if err != nil {
		return errors.Join(err, systemd.close())
	}
	for ; ; pause = min(2*pause, longestPause) {
		err := run(ctx)
		if err == nil || ctx.Err() != nil || systemd.conn == nil || !retryable(err) {
			return errors.Join(err, systemd.close())
		}
		text := advice(err, nil)
		log.Error("the node is not running; retrying", "err", text)
		systemd.send(log, "READY=1\nSTATUS="+text)
		if systemd.superviseWithoutNode(ctx, log, pause, err); ctx.Err() != nil {
			return systemd.close()
		}
	}
}

// newAttempt returns a function that loads the file and runs its node. Under systemd, it falls back
// to the last good configuration if the file is invalid. The logger and the result of prepare are
// reused between attempts.
func newAttempt(file string, env []string, stderr io.Writer, prepare func(*config.Config, *slog.Logger) (Options, error)) func(context.Context) error {
	var log *slog.Logger
	var opts Options
	run := func(ctx context.Context, file string, warnings []node.Warning) error {
		c, err := config.Load(file, env)
		if err != nil {
			return err
		}
		if log == nil {
			l, err := Logger(c.Log, stderr)
			if err != nil {
				return err
			}
			if opts, err = prepare(c, l); err != nil {
				return err
			}
			log, opts.Env = l, env
			if _, _, err := config.CheckRunnable(file, env); err != nil { // the installed release must run regardless
				log.Warn("no release can be committed on this robot", "err", reason(err))
			}
			if all := configWarnings(c); all != nil {
				log.Warn("some settings in the configuration will not work", "err", strings.Join(all, "; "))
			}
		}
		try := opts
		_, _, try.mistakes = config.Check(file, env)
		if underSystemd(env) && file != "" { // "starling join --service" creates a file that all users can read
			hideSecrets(file, c, log)
			if err := localfs.MakePrivate(LastGood(file)); err != nil {
				log.Warn("other users can read the backup of the configuration", "err", err)
			}
		}
		if try.warnings = warnings; warnings == nil && underSystemd(env) && file != "" {
			try.Started = func(n *node.Node) {
				if err := saveLastGood(file); err != nil {
					log.Debug("cannot back up the last valid configuration", "err", err)
				}
				if opts.Started != nil {
					opts.Started(n)
				}
			}
		}
		err = Run(ctx, c, log, try)
		opts.retry = true
		return err
	}
	return func(ctx context.Context) error {
		_, bad := config.Load(file, env)
		if !errors.Is(bad, config.ErrConfig) || !underSystemd(env) || !exists(file) || !exists(LastGood(file)) {
			return run(ctx, file, nil)
		}
		w := node.Warning{Code: "bad_config", Text: "the configuration is invalid, so the node uses the last valid configuration: " + reason(bad), Next: "fix " + file + ", then run: sudo systemctl restart starlingd"}
		if err := run(ctx, LastGood(file), []node.Warning{w}); err != nil && ctx.Err() == nil {
			return errors.Join(bad, err)
		}
		return nil
	}
}

// warnOfMistakes logs the mistakes that "starlingd --check" would report, and returns them for the
// status. If checked is nil, these are the mistakes that config.Load tolerated.
func warnOfMistakes(c *config.Config, checked error, log *slog.Logger) []node.Warning {
	for _, text := range c.Ambiguous() {
		log.Warn("a value in the configuration is ambiguous", "err", text)
	}
	if checked = cmp.Or(checked, c.Tolerated()); checked == nil {
		return nil
	}
	fault := reason(checked)
	log.Warn("the node is running despite an error in its configuration", "err", fault)
	return []node.Warning{{
		Code: "bad_config", Text: "the node is running, but its configuration has an error: " + fault,
		Next: "fix the file and restart the node; to validate the file, run: starlingd --config FILE --check",
	}}
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// LastGood returns the path of the backup of a configuration file. The backup is the last
// configuration with which a node ran under systemd. It lets a robot run its programs even if the
// robot boots with an invalid configuration. Remove the backup before changing how a program is
// run. Otherwise the old and the new instance of the program might run at the same time.
func LastGood(file string) string { return file + ".last" }

func saveLastGood(file string) error {
	text, err := config.ReadFile(file)
	if err != nil {
		return err
	}
	if _, err := config.Parse(text); err != nil {
		return err // the file is being edited
	}
	if old, err := config.ReadFile(LastGood(file)); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return durable.WriteFile(LastGood(file), text, 0o600)
}

// retryable reports whether err has a cause outside this process, so that a retry without a restart
// is worthwhile. An error that maps to no specific api.Code is generally not retryable. Its cause
// may be inside this process, in which case a restart is more likely to help.
func retryable(err error) bool {
	return api.ProblemOf(err).Code != api.Failed || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EROFS)
}

// advice returns one line with the fault, the state of the components and the next step. If the
// fault has a cause, the line starts with its code in brackets, which "starling join" reads.
func advice(err error, here []node.ComponentView) string {
	text := reason(err)
	if code := cause.Of(err).Code; code != "" {
		text = "[" + string(code) + "] " + text
	}
	for i := range here {
		text += "; " + componentStatus(&here[i])
	}
	if p := api.ProblemOf(err); p.Next != "" {
		text += " → " + p.Next
	}
	return text
}

// reason returns an error's text on one line, without the source excerpt of a YAML error.
func reason(err error) string {
	p := api.ProblemOf(err)
	var words []string
	for line := range strings.Lines(legacy.WithoutPackages(p.Reason)) {
		if shown := strings.TrimLeft(line, " >0123456789"); !strings.HasPrefix(shown, "|") && !strings.HasPrefix(shown, "^") {
			words = append(words, strings.Fields(line)...)
		}
	}
	return strings.Join(words, " ")
}

// superviseWithoutNode keeps the installed programs running for the duration d, while the node is
// not running. Meanwhile it reports the programs' status to systemd and feeds systemd's watchdog.
func (s *systemdNotifier) superviseWithoutNode(ctx context.Context, log *slog.Logger, d time.Duration, why error) {
	ctx, stop := context.WithTimeout(ctx, d)
	defer stop()
	kept := make(chan struct{})
	go func() {
		defer close(kept)
		var n *startError
		if !errors.As(why, &n) || errors.Is(why, node.ErrLocked) { // there is no configuration, or another process supervises them
			return
		}
		sent := ""
		err := node.KeepPrograms(ctx, n.cfg, func(here []node.ComponentView) {
			if text := advice(why, here); text != sent {
				s.send(log, "STATUS="+text)
				sent = text
			}
		})
		if err != nil {
			log.Error("cannot supervise the installed programs", "err", err)
		}
	}()
	watchdogTicks, end := s.watchdogTicks()
	defer end()
	for {
		select {
		case <-ctx.Done():
			<-kept
			return
		case <-watchdogTicks:
			s.send(log, "WATCHDOG=1")
		}
	}
}
