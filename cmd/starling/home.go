package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
)

// A home is a swarm's directory on this machine: keys/ and operator.yaml of an
// operator, robot.yaml of a robot, the node's state in node/.
type home string

func (h home) path(parts ...string) string {
	return filepath.Join(append([]string{string(h)}, parts...)...)
}

// The files of a home.
const (
	operatorFile = "operator.yaml"
	robotFile    = "robot.yaml"
)

// config is the node's configuration file in h.
func (h home) config() (string, error) {
	for _, name := range []string{operatorFile, robotFile} {
		if _, err := os.Stat(h.path(name)); err == nil {
			return h.path(name), nil
		}
	}
	if !missing(h.path("keys", "operator.key")) {
		return "", h.unconfigured()
	}
	return "", problem(api.Usage, "starling init NAME, or starling join FILE; or name another with --dir",
		"%s holds no swarm: neither %s nor %s is there", h, operatorFile, robotFile)
}

// unconfigured says how an operator's home gets its configuration back, or else its node.
func (h home) unconfigured() error {
	next := "starling restore " + human.ShellQuote(h.path("keys")) + " --addr unix:SOCKET, which is that of a robot's agent"
	if swarm, err := node.SwarmOf(h.path("node")); err == nil {
		next = fmt.Sprintf(`printf 'swarm: %s\ndir: node\nbase: true\n' >%s; and add its profile: if that was not lan`, swarm, human.ShellQuote(h.path(operatorFile)))
	}
	return problem(api.Usage, next, "%s holds an operator's keys, and %s is gone", h, operatorFile)
}

// configDir is where this user's swarms and builder's key are.
func configDir() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", problem(api.Usage, "name a directory with --dir", "no place for configuration: %v", err)
	}
	return filepath.Join(dir, "starling"), nil
}

// home finds the swarm's directory: --dir, else $STARLING_HOME, else the only one that this
// user operates, else this machine's own node, else the only robot of this user.
func (c *cli) home() (home, error) {
	if c.dir != "" {
		return home(c.dir), nil
	}
	if dir := os.Getenv("STARLING_HOME"); dir != "" {
		return home(dir), nil
	}
	base, err := configDir()
	if err != nil {
		return "", err
	}
	var operated, all []string
	var lost error
	entries, err := os.ReadDir(base)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") { // being made, or left by who was killed meanwhile
			continue
		}
		if e.Type().IsRegular() { // such as builder.key
			continue
		}
		dir := filepath.Join(base, e.Name())
		file, err := home(dir).config()
		if err != nil {
			if !missing(home(dir).path("keys", "operator.key")) {
				lost = err
			}
			continue
		}
		if all = append(all, dir); filepath.Base(file) == operatorFile {
			operated = append(operated, dir)
		}
	}
	if len(operated) == 0 {
		if h, ok := c.machine.home(); ok {
			return h, nil
		}
		operated = all
	}
	switch len(operated) {
	case 1:
		return home(operated[0]), nil
	case 0:
		if lost != nil {
			return "", lost
		}
		return "", problem(api.Usage, "starling init NAME, or starling join FILE; or name a directory with --dir", "no swarm in %s", base)
	}
	return "", problem(api.Usage, "add --dir "+human.ShellQuote(operated[0]), "there are %d swarms in %s: which one?", len(operated), base)
}

// home is where the service of a robot has its configuration, or else its state.
func (m machine) home() (home, bool) {
	for _, path := range []string{serviceFile, serviceState + "/membership"} {
		if !missing(m.path(path)) {
			return home(filepath.Dir(m.path(path))), true
		}
	}
	return "", false
}

// socket is where the agent answers.
func (c *cli) socket() (string, error) {
	if c.addr != "" {
		return c.addr, nil
	}
	h, err := c.home()
	if err != nil {
		return "", err
	}
	if file, err := h.config(); err == nil {
		if cfg, err := config.Load(file, os.Environ()); err == nil {
			return cfg.API, nil
		}
	}
	if string(h) == filepath.Dir(c.machine.path(serviceFile)) { // the file is not for this user
		h = home(c.machine.path(serviceState))
	}
	return filepath.Join(config.StateDir(string(h)), "api.sock"), nil
}

// client talks to the agent; it connects at the first call.
func (c *cli) client() (*api.Client, error) {
	path, err := c.socket()
	if err != nil {
		return nil, err
	}
	if strings.Contains(path, "://") && !strings.HasPrefix(path, "unix:") {
		return nil, usageError("--addr " + path + ": want unix:PATH")
	}
	c.asked = api.Dial(path)
	return c.asked, nil
}

// unreachable reports whether err says that no agent answers.
func unreachable(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Code == api.Unreachable
}
