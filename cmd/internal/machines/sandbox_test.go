//go:build linux

package machines

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// write creates a world-executable file on a machine.
func write(m *Machine, path, text string) {
	m.lab.t.Helper()
	m.must(os.MkdirAll(filepath.Dir(m.Path(path)), 0o755))
	m.must(os.WriteFile(m.Path(path), []byte(text), 0o755))
}

// configure sets the components of a robot that has not joined yet.
func configure(r *Machine, components string) {
	r.lab.t.Helper()
	write(r, "/etc/starling/robot.yaml", "dir: /var/lib/starling\ncomponents:\n  "+components+"\n")
}

// TestSandbox checks that the node is sandboxed, and that the programs it starts are not.
func TestSandbox(t *testing.T) {
	s := newSwarm(New(t), 1)
	t.Parallel()
	r := s.robots[0]
	const tell = "grep -h -e NoNewPrivs -e ^0:: /proc/self/status /proc/self/cgroup >>/usr/"
	write(r, "/opt/hooks/quiesce/10-land", "#!/bin/sh\n"+tell+"hook\n")
	write(r, "/opt/check", "#!/bin/sh\n"+tell+"probe\n")
	configure(r, "app: {min_healthy: 3s, hooks: /opt/hooks, probes: [{name: check, exec: [/opt/check]}]}")
	s.Boot(s.all()...)
	s.found()
	write(s.laptop, "/opt/build/run", "#!/bin/sh\n"+tell+"program\nexec sleep infinity\n")
	s.shipBy("starling ship /opt/build --version 1.0 --quick")
	s.laptop.Type("starling bootstrap --voters 1")
	s.arrives("1.0")

	t.Log(lastLines(r.Run("sudo systemd-analyze security --threshold=40 starlingd"), 2))
	require.Contains(t, r.Run("cat /proc/$(systemctl show --value --property=MainPID starlingd)/status"), "NoNewPrivs:\t1")
	for who, service := range map[string]string{"hook": "starling-call-app-", "probe": "starling-call-app-", "program": "starling-app-"} {
		require.Regexp(t, "^NoNewPrivs:\t0\n0::.*/"+service, r.Run("cat /usr/"+who), who)
	}
	require.NotContains(t, r.Run("sudo journalctl"), "Starling calls check", "a line for each question would wear out the card")

	r.Run("sudo systemctl stop 'starling-app-*'")
	s.Until(time.Minute, "the node knows who has stopped its program", func() error {
		st, err := status(r)
		if err == nil && st.Here[0].Stopped != "stopped by hand: starling program start app" {
			err = errors.New(st.Summary)
		}
		return err
	})
	r.Run("sudo starling program start app")
	s.arrives("1.0")
}
