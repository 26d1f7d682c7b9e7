//go:build linux

package machines

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// quickly holds the flags for a rollout that takes seconds.
const quickly = " --quick --soak 1s --wave-soak 0s --final-soak 0s --min-healthy 3s --waves 100% --detach"

// withPodman configures podman for machines that cannot raise resource limits and have no cgroup
// controllers. The laptop's user shares root's images.
func (s *swarm) withPodman() {
	for _, m := range s.all() {
		write(m, "/etc/containers/containers.conf", "[containers]\ndefault_ulimits = [\"nofile=1024:1024\", \"nproc=4096:4096\"]\npids_limit = 0\n")
	}
	write(s.laptop, "/usr/local/bin/podman", "#!/bin/sh\nexec sudo /usr/bin/podman --cgroup-manager cgroupfs --events-backend none \"$@\"\n")
}

// over waits until the rollout of a version has the given status, and returns its reason.
func (s *swarm) over(version, how string) (reason string) {
	s.t.Helper()
	s.Until(5*time.Minute, version+" is "+how, func() error {
		st, err := status(s.laptop)
		if err != nil {
			return err
		}
		if ro := st.Rollout; ro == nil || ro.Release.Version != version || ro.Status != how {
			return errors.New(st.Summary)
		}
		reason = st.Rollout.Reason
		return nil
	})
	return reason
}

// shows waits until a shell command prints exactly want.
func shows(m *Machine, line, want string) {
	m.lab.t.Helper()
	m.lab.Until(3*time.Minute, m.Name+" shows "+want, func() error {
		out, err := m.Try(line)
		if out = strings.Join(strings.Fields(out), " "); err == nil && out != want {
			err = fmt.Errorf("%s: %s", line, out)
		}
		return err
	})
}

// stepping wraps podman. It blocks before or after the command that the file /cut names, and
// records whether two containers ever run at once.
const stepping = `#!/bin/sh
step() { if [ "$(cat /cut 2>/dev/null)" = "$1" ]; then rm /cut; : >/now; sleep infinity; fi; }
case $1 in load | stop | rm | run | rmi) ;; *) exec /usr/bin/podman "$@" ;; esac
step "before $1"
[ "$1" != run ] || pgrep --full '^/bin/busybox sleep' >>/two
/usr/bin/podman "$@" || exit
step "after $1"
`

// TestContainerCuts cuts a robot's power at each podman step of a good release, and of the rollback
// from a bad one.
func TestContainerCuts(t *testing.T) {
	t.Parallel()
	for name, cuts := range map[string][]string{
		"good": {"before load", "after load", "before stop", "after stop", "after rm", "before run", "after run", "after rmi"},
		"bad":  {"before stop", "after stop", "after rm", "before run", "after run"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSwarm(New(t), 1)
			t.Parallel()
			s.cutContainers(name == "good", cuts)
		})
	}
}

func (s *swarm) cutContainers(good bool, cuts []string) {
	r := s.robots[0]
	s.withPodman()
	write(r, "/opt/podman", stepping)
	write(r, "/opt/hooks/pre-revert/10-cut", "#!/bin/sh\n[ ! -e /cut-back ] || mv /cut-back /cut\n")
	configure(r, "app: {min_healthy: 3s, grace: 1s, hooks: /opt/hooks, container: {engine: /opt/podman}}")
	s.Boot(s.all()...)
	s.found()
	ship := func(version string, well bool) {
		write(s.laptop, "/opt/nav.yaml", fmt.Sprintf("probes: [{name: fix, exec: [/bin/busybox, '%v'], fail_after: 1}]\n", well))
		s.laptop.Run(`tar -C /usr -c bin/busybox | podman import --change 'ENTRYPOINT ["/bin/busybox", "sleep", "9999", "` + version + `"]' - nav && podman save nav >nav.tar`)
		s.shipBy("starling ship nav.tar --driver container --settings /opt/nav.yaml --version " + version + quickly)
	}
	kept := "1"
	ship(kept, true)
	s.laptop.Type("starling bootstrap --voters 1")
	s.arrives(kept)
	for i, cut := range cuts {
		version, file, end := strconv.Itoa(i+2), "/cut-back", "reverted"
		if good {
			kept, file, end = version, "/cut", "done"
		}
		write(r, file, cut+"\n")
		ship(version, good)
		s.Until(3*time.Minute, "podman is "+cut, func() error { return os.Remove(r.Path("/now")) })
		r.Cut()
		s.Boot(r)
		began := time.Now()
		why := s.over(version, end)
		shows(r, "pgrep --list-full --full '^/bin/busybox sleep' | cut -d' ' -f5; sudo podman ps --all --quiet | wc -l", kept+" 1")
		s.t.Logf("cut %s: %s %s after the boot %s", cut, end, time.Since(began).Round(time.Second), why)
	}
	require.Empty(s.t, r.Run("cat /two"), "two programs have commanded the same wheels")
	shows(r, "sudo podman images --quiet | wc -l", "2")
}
