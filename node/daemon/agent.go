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

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/agent"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// errRestart ends a node whose successor is there in a moment. It says no goodbye: its batch would go on without it.
var errRestart = errors.New("daemon: restarts as another agent")

// KeepAgent is Keep for starlingd, which under systemd is updated as component "agent", unless the configuration has
// one of that name. startedBy is its flag --started-by: without it this is the program that was installed, and it
// first becomes the agent that is to run.
func KeepAgent(ctx context.Context, file, startedBy string, env []string, stderr io.Writer, prepare func(*config.Config, *slog.Logger) (Options, error)) error {
	if !underSystemd(env) || file == "" { // nobody would start another
		return Keep(ctx, file, env, stderr, prepare)
	}
	log, err := Logger(config.Log{Level: "info", Format: "text"}, stderr)
	if err != nil {
		return err
	}
	self := agent.Config{Home: agent.Home{Dir: agentsDir(file, env), Rescue: startedBy}, Program: os.Args[0], File: file}
	if startedBy == "" {
		if self.Rescue, err = os.Executable(); err != nil {
			return err
		}
		if self.Program = self.Rescue; self.Dir != "" {
			self.Boot(func(program string) error {
				return syscall.Exec(program, []string{program, "--config", file, "--" + agent.StartedBy, self.Rescue}, env)
			}, log)
		}
	}
	running, end := context.WithCancelCause(ctx)
	defer end(nil)
	self.Restart = func() { end(errRestart) }
	err = Keep(running, file, env, stderr, func(c *config.Config, log *slog.Logger) (Options, error) {
		o, err := prepare(c, log)
		o.agent = &self
		return o, err
	})
	switch {
	case ctx.Err() != nil && err == nil && self.Dir != "": // also what was passed over gets new tries
		if err := self.Forgive(update.A, update.B); err != nil {
			log.Warn("this start still counts as one that went badly", "err", err)
		}
	case ctx.Err() == nil && context.Cause(running) == errRestart:
		if err != nil {
			log.Warn("the node has not ended in good order", "err", err)
		}
		return fmt.Errorf("start %s: %w", self.Rescue, syscall.Exec(self.Rescue, []string{self.Rescue, "--config", file}, env))
	}
	return err
}

var dirLine = regexp.MustCompile(`(?m)^dir:.*`)

// agentsDir is the state directory of a configuration; empty if it is not known, or has no agents. The file may have
// keys that only a newer agent knows.
func agentsDir(file string, env []string) statedir.Dir {
	c, err := loadGood(file, env)
	if err != nil {
		text, unread := config.ReadFile(file)
		if c, err = config.Parse(dirLine.Find(human.YAML(text))); unread != nil || err != nil || !filepath.IsAbs(c.Dir) {
			return "" // Keep says what is wrong
		}
	}
	if _, theirs := c.Components[manifest.AgentComponent]; theirs {
		return ""
	}
	return statedir.Dir(config.StateDir(c.Dir))
}

// withAgent adds the component that this process is.
func withAgent(all []node.Component, self *agent.Config, c *config.Config, log *slog.Logger) []node.Component {
	if _, theirs := c.Components[manifest.AgentComponent]; self == nil || theirs {
		return all
	}
	cfg := *self
	cfg.Dir, cfg.Log = statedir.Dir(c.Dir), log
	d, err := agent.New(cfg)
	if err != nil {
		log.Error("starlingd cannot be updated until its next start", "err", err)
		return all
	}
	return append(all, node.Component{Name: manifest.AgentComponent, Installer: d})
}
