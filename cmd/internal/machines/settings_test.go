//go:build linux

package machines

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// secretMark is the part of the secret that no quoting changes.
	secretMark = "kq83Zt5Lw1"
	secret     = secretMark + ` "$x" 5% \ü`

	// settingsProgram prints its secret, records what it has received, and rejects the speed "fast".
	settingsProgram = `#!/bin/busybox sh
echo "login $NTRIP_PASSWORD"
[ "$MAX_SPEED" != fast ] || exit 3
echo >>"$STARLING_DATA/starts"
printf '%s\n' "$STARLING_ROBOT $MAX_SPEED $NTRIP_PASSWORD $(/bin/busybox grep -c "MAX_SPEED.*$MAX_SPEED" "$STARLING_SETTINGS")" >"$STARLING_DATA/seen"
exec /bin/busybox sleep 9999
`
	settingsUnit = `[Unit]
ConditionPathExists=/var/lib/starling/slots/nav/current/run
[Service]
User=user
ExecStart=/var/lib/starling/slots/nav/current/run
Restart=always
RestartSec=1
[Install]
WantedBy=multi-user.target
`
)

// A settingsSwarm has two robots, which each run a process (app), a container (cam) and a unit (nav).
// Only r1 gets the secret.
type settingsSwarm struct {
	*swarm
	r1, r2 *Machine
}

var settingsComponents = []string{"app", "cam", "nav"}

// TestSettings gives each kind of program a setting, a secret and a remote restart, cuts the power
// during a change, and searches for the secret.
func TestSettings(t *testing.T) {
	sw := newSwarm(New(t), 2)
	t.Parallel()
	s := settingsSwarm{sw, sw.robots[0], sw.robots[1]}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"three programs run", s.install}, {"they have a setting and a secret", s.firstValues},
		{"the power was cut during a change", s.cutDuringChange}, {"they were restarted remotely", s.restarts},
		{"a bad value was rolled back", s.badValue}, {"only r1 has the secret", s.searchForSecret},
	} {
		began := time.Now()
		step.run()
		t.Logf("%s (%s)", step.name, time.Since(began).Round(time.Second))
	}
}

func (s settingsSwarm) install() {
	s.withPodman()
	for _, r := range s.robots {
		write(r, "/opt/podman", stepping)
		write(r, "/etc/systemd/system/nav.service", settingsUnit)
		r.must(os.MkdirAll(r.Path("/etc/systemd/system/multi-user.target.wants"), 0o755))
		r.must(os.Symlink("../nav.service", r.Path("/etc/systemd/system/multi-user.target.wants/nav.service")))
		configure(r, "app: {min_healthy: 3s, user: user}\n  cam: {min_healthy: 3s, grace: 1s, container: {engine: /opt/podman}}\n"+
			"  nav: {min_healthy: 3s, unit: nav.service}")
	}
	s.Boot(s.all()...)
	s.found()
	s.laptop.Type("starling bootstrap --voters 1 --yes")
	write(s.laptop, "/opt/build/run", settingsProgram)
	s.laptop.Run(`tar -c -C /usr bin/busybox -C /opt build/run | podman import --change 'ENTRYPOINT ["/build/run"]' - cam && podman save cam >cam.tar`)
	for component, source := range map[string]string{"app": "/opt/build", "cam": "cam.tar --driver container", "nav": "/opt/build"} {
		s.laptop.Run(unlocked + "starling ship " + source + " --version 1.0 --yes --component " + component + quickly)
		s.over("1.0", "done")
	}
	s.have(s.r1, "r1 0")
	s.have(s.r2, "r2 0")
}

func dataOf(component string) string { return "/var/lib/starling/slots/" + component + "/data/" }

// have waits until all programs of a robot have started with the given values.
func (s settingsSwarm) have(r *Machine, values string) {
	s.t.Helper()
	for _, component := range settingsComponents {
		shows(r, "cat "+dataOf(component)+"seen", values)
	}
}

// allHave waits until all programs have the speed, both as a variable and in their settings file.
func (s settingsSwarm) allHave(speed string) {
	s.t.Helper()
	s.have(s.r1, "r1 "+speed+" "+secret+" 1")
	s.have(s.r2, "r2 "+speed+" 1")
}

// forget removes what the programs of r1 have recorded, so that only a new start satisfies have.
func (s settingsSwarm) forget() {
	for _, component := range settingsComponents {
		s.r1.must(os.Remove(s.r1.Path(dataOf(component) + "seen")))
	}
}

func (s settingsSwarm) apply(speed string) {
	s.laptop.Run("starling config set MAX_SPEED=" + speed)
	s.laptop.Run(unlocked + "starling config apply --yes --canary r1" + quickly)
}

func (s settingsSwarm) firstValues() {
	s.laptop.Type("starling secret set NTRIP_PASSWORD --only r1", "Value of", secret, "Repeat the value", secret)
	s.apply("1.2")
	s.over("1", "done")
	s.allHave("1.2")

	seen := s.r1.Run(`sudo -u nobody bash -c "ps -eww -o args; systemctl show '*'; systemctl cat nav 'starling-app-*'
cat /var/lib/starling/slots/{app,cam,nav}/{log,environment,starling-config/{last,settings,private/settings}.json}; true"`)
	require.Contains(s.t, seen, "EnvironmentFile")
	require.NotContains(s.t, seen, secretMark, "another user of the robot can read the secret")
}

// cutDuringChange cuts the power when the process and the unit have the new value, and the container
// has been stopped but not started again.
func (s settingsSwarm) cutDuringChange() {
	write(s.r1, "/cut", "before run\n")
	s.apply("0.8")
	s.Until(3*time.Minute, "the container is about to start", func() error { return os.Remove(s.r1.Path("/now")) })
	shows(s.r1, "cut -d' ' -f2 "+dataOf("app")+"seen "+dataOf("nav")+"seen", "0.8 0.8")
	s.r1.Cut()
	s.forget()
	s.Boot(s.r1)
	s.over("2", "done")
	s.allHave("0.8")
}

func (s settingsSwarm) restarts() {
	for _, component := range settingsComponents {
		count := "wc -l <" + dataOf(component) + "starts"
		next := s.r1.Run("echo $(($(" + count + ") + 1))")
		s.r1.must(os.Remove(s.r1.Path(dataOf(component) + "seen")))
		s.laptop.Run(unlocked + "starling program restart r1 --component " + component)
		s.allHave("0.8")
		require.Equal(s.t, next, s.r1.Run(count), "%s must start exactly once", component)
	}
}

func (s settingsSwarm) badValue() {
	const count = "cat /var/lib/starling/slots/*/data/starts | wc -l"
	before := s.r2.Run(count)
	s.forget()
	s.apply("fast")
	s.t.Log(s.over("3", "reverted"))
	s.allHave("0.8")
	require.Equal(s.t, before, s.r2.Run(count), "the bad value must stop at the canary")
}

func (s settingsSwarm) searchForSecret() {
	for _, export := range []string{
		"preserve r1 -o r1.zip", "audit r1 >audit.txt", "audit export r1 -o r1.audit", "release export fleet-config/2 -o config.star",
		"logs r1 -n 1000 >logs.txt", "status --json >status.json", "config show r1 --json >show.json", "rollout show --json >rollout.json",
	} {
		if _, err := s.laptop.Try("mkdir -p exports && cd exports && " + unlocked + "starling " + export); err != nil {
			s.t.Error(err)
		}
	}
	s.r2.Run("sudo journalctl --all >journal.txt") // the journal's own files may be compressed
	for _, m := range []*Machine{s.laptop, s.r2} {
		require.Empty(s.t, m.filesWith(secretMark), m.Name)
	}

	// Controls: the search finds the secret where it belongs, and the files above have the lines that held it.
	require.Subset(s.t, s.r1.filesWith(secretMark), []string{"/var/lib/starling/slots/app/log", "/var/lib/starling/slots/nav/environment"})
	require.Subset(s.t, s.laptop.filesWith("login [redacted]"), []string{"/home/user/exports/logs.txt", "/home/user/exports/r1.zip"})
	require.Contains(s.t, s.laptop.filesWith("NTRIP_PASSWORD"), "/home/user/exports/config.star")
	require.Contains(s.t, strings.Join(s.r2.filesWith("NTRIP_PASSWORD"), " "), "/slots/fleet-config/", "r2 has the document that it relays")
}

// filesWith returns the files that a running machine has written and that contain text. It includes /run
// and the engine's storage, and looks inside zip archives.
func (m *Machine) filesWith(text string) (all []string) {
	m.lab.t.Helper()
	for root, onMachine := range map[string]string{
		m.dir("over"): "/", m.dir("containers"): "/var/lib/containers", fmt.Sprintf("/proc/%d/root/run/", m.pid): "/run",
	} {
		m.must(filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() && (e.Name() == "netns" || e.Name() == "merged") { // mounts of containers
				return fs.SkipDir
			}
			var data []byte
			if err == nil && e.Type().IsRegular() {
				data, err = readUnzipped(path)
			}
			if bytes.Contains(data, []byte(text)) {
				all = append(all, filepath.Join(onMachine, strings.TrimPrefix(path, root)))
			}
			if os.IsNotExist(err) { // a temporary file
				return nil
			}
			return err
		}))
	}
	return all
}

// readUnzipped returns the content of a file, followed by that of its members if it is a zip archive.
func readUnzipped(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	archive, notZip := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil || notZip != nil {
		return data, err
	}
	out := bytes.NewBuffer(bytes.Clone(data))
	for _, member := range archive.File {
		in, err := member.Open()
		if err != nil {
			return nil, err
		}
		if _, err := io.Copy(out, in); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}
