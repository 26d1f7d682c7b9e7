package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
	"github.com/starling-swarm/starling/node/update"
)

// ErrRestart is the cancellation cause that stops a node so that another agent version can replace
// it. In this case the node does not announce that it is leaving the swarm. Otherwise the rollout
// would continue without waiting for this robot.
var ErrRestart = errors.New("restarting for a new release, new settings or a remote command")

// KeepAgent is like Keep, but also lets the daemon update itself. Under systemd, starlingd is
// updated as the component "agent", unless the configuration defines a component of that name.
//
// The parameter startedBy is the value of --started-by. An empty value means that this process is
// the starlingd that is installed on the system. In that case KeepAgent first determines which
// version of starlingd should run. If that version is another binary, the process replaces itself
// with that binary.
func KeepAgent(ctx context.Context, file, startedBy string, env []string, stderr io.Writer, prepare func(*config.Config, *slog.Logger) (Options, error)) error {
	if !underSystemd(env) || file == "" { // nothing would restart this process
		return Keep(ctx, file, env, stderr, prepare)
	}
	log, err := Logger(config.Log{Level: "info", Format: "text"}, stderr)
	if err != nil {
		return err
	}
	self := selfupdate.Config{Home: selfupdate.Home{Dir: agentsDir(file, env), Rescue: startedBy}, Program: os.Args[0], File: file}
	if startedBy == "" {
		if self.Rescue, err = os.Executable(); err != nil {
			return err
		}
		if self.Program = self.Rescue; self.Dir != "" {
			self.Boot(func(program string) error {
				return syscall.Exec(program, []string{program, "--config", file, "--" + selfupdate.StartedBy, self.Rescue}, env)
			}, log)
		}
	}
	running, end := context.WithCancelCause(ctx)
	defer end(nil)
	self.Restart = func() { end(ErrRestart) }
	committed := make(chan struct{}, 1)
	self.OnCommit = func() { async.Signal(committed) }
	if self.Dir != "" {
		go updateFreezeService(running, self, committed, log)
	}
	err = Keep(running, file, env, stderr, func(c *config.Config, log *slog.Logger) (Options, error) {
		o, err := prepare(c, log)
		o.agent = &self
		return o, err
	})
	switch {
	case ctx.Err() != nil && err == nil && self.Dir != "": // a clean shutdown also gives skipped versions new attempts
		if err := self.ResetBootCounters(update.A, update.B); err != nil {
			log.Warn("cannot reset the boot counter; this start still counts as failed", "err", err)
		}
	case ctx.Err() == nil && context.Cause(running) == ErrRestart:
		if err != nil {
			log.Warn("the node did not shut down cleanly", "err", err)
		}
		return fmt.Errorf("start %s: %w", self.Rescue, syscall.Exec(self.Rescue, []string{self.Rescue, "--config", file}, env))
	}
	return err
}

var dirLine = regexp.MustCompile(`(?m)^dir:.*`)

// agentsDir returns the state directory that a configuration file names. It returns "" if the
// directory is unknown or self-update is disabled. It tolerates keys that only a newer version of
// starlingd understands.
func agentsDir(file string, env []string) statedir.Dir {
	c, err := loadGood(file, env)
	if err != nil {
		text, unread := config.ReadFile(file)
		if c, err = config.Parse(dirLine.Find(human.YAML(text))); unread != nil || err != nil || !filepath.IsAbs(c.Dir) {
			return "" // Keep reports the error
		}
	}
	if _, theirs := c.Components[manifest.AgentComponent]; theirs {
		return ""
	}
	return statedir.Dir(config.StateDir(c.Dir))
}

// withAgent adds the component that represents starlingd itself, so that starlingd can be updated
// like any other component.
func withAgent(all []node.Component, self *selfupdate.Config, c *config.Config, log *slog.Logger) []node.Component {
	if _, theirs := c.Components[manifest.AgentComponent]; self == nil || theirs {
		return all
	}
	cfg := *self
	cfg.Dir, cfg.Log = statedir.Dir(c.Dir), log
	d, err := selfupdate.New(cfg)
	if err != nil {
		log.Error("starlingd cannot be updated until its next start", "err", err)
		return all
	}
	return append(all, node.Component{Name: manifest.AgentComponent, Installer: d})
}
