package main_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/api"
)

// A mixed swarm is an operator and robots on the loopback interface. Each runs either the released
// or the current build.
type mixed struct {
	t        *testing.T
	dir      string
	operator *machine
	robots   []*machine
	config   string // template for starlingd's configuration; takes the name and the invite
	version  string // the version that all robots run
}

// found creates a swarm without robots, using build b.
func found(t *testing.T, b build) *mixed { return foundWithProfile(t, b, "local") }

// foundWithProfile is like found for any network profile. The flags are passed to "starling init".
func foundWithProfile(t *testing.T, b build, profile string, flags ...string) *mixed {
	config := strings.Replace(releasedConfig, "profile: local", "profile: "+profile, 1)
	s := &mixed{t: t, dir: shortDir(t), config: config, version: "1.0"}
	s.cli(b, append([]string{"init", "orchard", "--profile", profile}, flags...)...)
	s.operator = s.machine("operator", "home", "node", "starling", "agent")
	s.operator.start(b)
	s.source("1.0")
	s.cli(b, "ship", s.path("1.0"), "--version", "1.0", "--yes")
	return s
}

// newMixed creates a swarm of four robots, using build b. Only the initial release has been
// shipped.
func newMixed(t *testing.T, b build) *mixed {
	s := found(t, b)
	invite := s.invite(b)
	for _, name := range []string{"r1", "r2", "r3"} {
		s.join(b, name, invite)
	}
	// The fourth robot runs starling instead of starlingd, and so has a different directory layout.
	r := s.machine("r4", "r4", "node", "starling", "join", invite, "--dir", s.path("r4"), "--name", "r4", "--run")
	s.robots = append(s.robots, r)
	r.start(b)
	r.args = []string{"agent", "--dir", s.path("r4")}
	s.settle()
	return s
}

// releasedConfig is a robot's configuration as users of the released version write it.
const releasedConfig = `dir: state
name: %s
join: %q
profile: local
listen: {gossip: "127.0.0.1:0", bulk: "127.0.0.1:0", control: "127.0.0.1:0"}
components:
  app: {grace: 1s, min_healthy: 1s, healthy_deadline: 60s}
`

// join adds a robot that runs starlingd.
func (s *mixed) join(b build, name, invite string) {
	s.t.Helper()
	config := s.path(name, "robot.yaml")
	r := s.machine(name, name, "state", "starlingd", "--config", config)
	require.NoError(s.t, os.WriteFile(config, fmt.Appendf(nil, s.config, name, invite), 0o600))
	s.robots = append(s.robots, r)
	r.start(b)
}

// invite writes an invite with build b, and returns its path.
func (s *mixed) invite(b build) string {
	s.t.Helper()
	file := s.path(fmt.Sprintf("invite-%d.json", len(s.robots)))
	s.cli(b, "invite", "--uses", "4", "--label", "site=north", "-o", file)
	return file
}

// machine returns a member that has not been started. Its files are in dir, and its node's files in
// dir/state.
func (s *mixed) machine(name, dir, state, program string, args ...string) *machine {
	require.NoError(s.t, os.MkdirAll(s.path(dir), 0o700))
	m := &machine{
		t: s.t, name: name, program: program, args: args, env: s.env(), log: s.path(name + ".log"),
		client: api.Dial(s.path(dir, state, "api.sock")),
	}
	if name != "operator" {
		m.data = s.path(dir, state, "slots", "app", "data")
	}
	s.t.Cleanup(m.end)
	return m
}

func (s *mixed) path(parts ...string) string {
	return filepath.Join(append([]string{s.dir}, parts...)...)
}

func (s *mixed) env() []string {
	return []string{"STARLING_HOME=" + s.path("home"), "XDG_CONFIG_HOME=" + s.path("config"), "STARLING_PASSPHRASE=correct horse"}
}

// cli runs one operator command to completion.
func (s *mixed) cli(b build, args ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(string(b), "starling"), append(args, "--timeout", patience.String())...)
	cmd.Env = append(os.Environ(), s.env()...)
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s %q:\n%s", cmd.Path, args, out)
}

// source writes the directory that a release is built from.
func (s *mixed) source(version string) {
	require.NoError(s.t, os.MkdirAll(s.path(version), 0o755))
	// Each version has different content, because a robot does not restart an unchanged image.
	require.NoError(s.t, os.WriteFile(s.path(version, "run"), []byte(application+"# "+version+"\n"), 0o755))
}
