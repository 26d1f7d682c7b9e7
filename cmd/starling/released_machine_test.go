package main_test

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	main "github.com/starling-swarm/starling/cmd/starling"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A build is a directory with the programs starling and starlingd.
type build string

// buildToday returns the programs of this source tree.
func buildToday(t *testing.T) build { return build(main.Programs(t)) }

// patience is the timeout of each wait. Each step takes seconds, but a loaded machine is slow.
var patience = 3 * time.Minute

// A machine is one member of a swarm. Its directory persists across restarts and changes of
// version.
type machine struct {
	t       *testing.T
	name    string
	program string // starling or starlingd
	args    []string
	env     []string
	log     string // path of the daemon's log file
	data    string // its application's data directory; empty for an operator's node
	client  *api.Client

	runs build     // the build that was started last
	cmd  *exec.Cmd // the process that was started last
	done chan struct{}
}

// start starts the machine's daemon and waits until it has joined the swarm.
func (m *machine) start(b build) {
	m.t.Helper()
	log, err := os.OpenFile(m.log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(m.t, err)
	defer log.Close()
	cmd, done := exec.Command(filepath.Join(string(b), m.program), m.args...), make(chan struct{})
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), m.env...), log, log
	require.NoError(m.t, cmd.Start())
	m.runs, m.cmd, m.done = b, cmd, done
	go func() {
		_ = cmd.Wait() // its log shows why it exited
		close(done)
	}()
	m.until("takes part", func(s *node.Status) bool { return s.Joined })
}

// stop stops the daemon with SIGTERM, as a service manager does. The application keeps running.
func (m *machine) stop() {
	m.t.Helper()
	require.NoError(m.t, m.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-m.done:
	case <-time.After(patience):
		require.Fail(m.t, m.name+" does not end when it is asked to")
	}
}

// end kills the daemon. The application exits when its files are removed.
func (m *machine) end() {
	m.client.Close()
	if m.done == nil {
		return // it was never started
	}
	_ = m.cmd.Process.Kill() // it may have exited already
	<-m.done
	if data, err := os.ReadFile(m.log); m.t.Failed() && err == nil {
		lines := strings.SplitAfter(string(data), "\n")
		m.t.Logf("log of %s, with %s:\n%s", m.name, m.runs, strings.Join(lines[max(0, len(lines)-40):], ""))
	}
}

// until waits until the machine's status satisfies the condition.
func (m *machine) until(what string, is func(*node.Status) bool) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	last := "nothing"
	for {
		s, err := m.client.Status(ctx)
		if err == nil && is(s) {
			return
		}
		if err == nil {
			last = fmt.Sprintf("%s; here %+v; %s", s.Summary, s.Here, s.Quorum.Text)
		}
		select {
		case <-again.C:
		case <-m.done:
			require.Fail(m.t, fmt.Sprintf("%s, with %s, has ended before it %s", m.name, m.runs, what))
		case <-ctx.Done():
			require.Fail(m.t, fmt.Sprintf("%s, with %s, never %s; it last said: %s", m.name, m.runs, what, last))
		}
	}
}

// shows reports whether the machine lists a robot with the given version of app. The robot's report
// arrives some time after its own status has shown that version.
func (m *machine) shows(robot member.ID, version string) bool {
	all, err := m.client.Nodes(m.t.Context())
	return err == nil && slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
		return n.ID == robot && slices.ContainsFunc(n.Reports, func(r node.ReportView) bool {
			return r.Component == "app" && r.Running.Ref().Version == version
		})
	})
}

// runsFirstRelease reports whether the machine runs the first release, which reads no feature level
// above 2 and no file name with a backslash.
func (m *machine) runsFirstRelease() bool { return m.buildLevel() <= 2 }

// buildLevel returns the highest feature level that the machine supports.
func (m *machine) buildLevel() uint {
	m.t.Helper()
	s, err := m.client.Status(m.t.Context())
	require.NoError(m.t, err)
	require.NotNil(m.t, s.Order)
	return s.Order.BuildLevel
}

// runs returns a condition that holds when a machine runs this version of a component and has
// committed it.
func runs(component, version string) func(*node.Status) bool {
	return func(s *node.Status) bool {
		return slices.ContainsFunc(s.Here, func(c node.ComponentView) bool {
			return c.Name == component && c.Running != nil && c.Committed != nil && c.Running.Version == version && c.Committed.Version == version
		})
	}
}

// memory is the state that a machine must keep across restarts, whichever build it runs.
type memory struct {
	Swarm, Root, ID, Key string
	Members              map[string]string // index and labels, by name
	Releases             map[string]string // digest, by version
	Rollouts             map[uint64]string // version and status, by rollout ID
	Starts               []string          // the version of each application start; a daemon restart adds none
}

func (m *machine) remembers() memory {
	m.t.Helper()
	ctx := m.t.Context()
	s, err := m.client.Status(ctx)
	require.NoError(m.t, err)
	out := memory{s.Swarm, s.TrustRoot.String(), string(s.Self.ID), s.Self.Key.String(), map[string]string{}, map[string]string{}, map[uint64]string{}, m.starts()}
	nodes, err := m.client.Nodes(ctx)
	require.NoError(m.t, err)
	for _, n := range nodes.Nodes {
		if m.runs == build(os.Getenv(releasedEnv)) { // the current programs must hide this internal label
			delete(n.Labels, "swarm.epochs")
		}
		out.Members[string(n.ID)] = fmt.Sprint(n.Index, n.Labels)
	}
	releases, err := m.client.Releases(ctx)
	require.NoError(m.t, err)
	for _, r := range releases.Releases {
		out.Releases[r.Version] = r.Digest.String()
	}
	rollouts, err := m.client.Rollouts(ctx)
	require.NoError(m.t, err)
	for _, r := range rollouts.Rollouts {
		out.Rollouts[r.ID] = r.Release.Version + " " + r.Status
	}
	return out
}

// application writes a line whenever it is started.
const application = `#!/bin/sh
echo "$STARLING_VERSION $$" >> "$STARLING_DATA/starts"
while [ -d "$STARLING_SLOT" ]; do sleep 0.5; done
`

// starts is like started, for tests without a rollback. It requires each version to appear once,
// because nothing that happens to the daemon may restart the application.
func (m *machine) starts() []string {
	m.t.Helper()
	versions := m.started()
	for i, v := range versions {
		require.NotContains(m.t, versions[:i], v, "the application of %s was started again", m.name)
	}
	return versions
}

// started returns the versions of the application in the order in which they were started. It
// requires the last one to be running.
func (m *machine) started() (versions []string) {
	m.t.Helper()
	if m.data == "" {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(m.data, "starts"))
	require.NoError(m.t, err)
	var pid int
	for line := range strings.Lines(string(text)) {
		version, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		versions = append(versions, version)
		pid, err = strconv.Atoi(number)
		require.NoError(m.t, err)
	}
	require.NoError(m.t, syscall.Kill(pid, 0), "the application of %s has ended", m.name)
	return versions
}

// shortDir returns a temporary directory whose path is short enough for Unix sockets. The cleanup
// first makes the read-only slots writable.
func shortDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "released")
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				err = os.Chmod(path, 0o700)
			}
			return err
		}))
		require.NoError(t, os.RemoveAll(dir))
	})
	return dir
}
