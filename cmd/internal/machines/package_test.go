//go:build linux

package machines

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// packaged builds the Debian package of a version once, and returns its path.
func packaged(t *testing.T, version string) string {
	t.Helper()
	packaging.Lock()
	defer packaging.Unlock()
	file := filepath.Join(runDir, "starling_"+version+"_"+runtime.GOARCH+".deb")
	if _, err := os.Stat(file); err != nil {
		script, err := filepath.Abs("../../package/build")
		require.NoError(t, err)
		build := exec.Command("bash", script, version, runtime.GOARCH)
		build.Dir = runDir
		out, err := build.CombinedOutput()
		require.NoError(t, err, string(out))
	}
	return file
}

var packaging sync.Mutex

// withPackages removes this checkout's programs from all machines and provides /opt/VERSION.deb
// instead.
func (s *swarm) withPackages(versions ...string) {
	for _, m := range s.all() {
		m.must(errors.Join(os.Remove(m.Path("/usr/local/bin/starling")), os.Remove(m.Path("/usr/local/bin/starlingd"))))
		for _, v := range versions {
			s.command("", "cp", packaged(s.t, v), m.Path("/opt/"+v+".deb"))
		}
	}
}

func install(version string, on ...*Machine) {
	for _, m := range on {
		m.Run("sudo apt-get install -y /opt/" + version + ".deb")
	}
}

const (
	// nodeVersion prints the version of the running starlingd.
	nodeVersion = "sudo /proc/$(systemctl show --value --property=MainPID starlingd)/exe --version | cut -d' ' -f2"
	programPid  = "pgrep --list-full --full '^sleep infinity'"
)

// TestPackage installs, upgrades, removes and purges the package, on one robot with its own
// application unit and one without.
func TestPackage(t *testing.T) {
	s := newSwarm(New(t), 2)
	t.Parallel()
	s.withPackages("1.0.0", "1.1.0")
	equip(s.robots[0])
	s.Boot(s.all()...)
	install("1.0.0", s.all()...)
	s.each("! pgrep starlingd")
	// In a container, the BBR unit only logs a message. It must not change the host's kernel.
	require.Regexp(t, "BBR is already allowed|this is a container", s.robots[1].Run("sudo journalctl --sync && sudo journalctl -t starling-bbr"))
	require.Contains(t, s.robots[1].Run("systemctl show --property=WantedBy starling-bbr"), "multi-user.target")
	s.found()
	adopt(s.robots[0])
	s.robots[1].Type(s.readme(joinSwarm))                // join again
	s.each("! ls /etc/systemd/system/starling*.service") // the package's units are used
	s.Until(time.Minute, "the swarm starts", func() error { _, err := s.laptop.Try("starling bootstrap --voters 1 --yes"); return err })
	s.wholeAgain("at first")
	s.ship("1.0", quickly)
	s.arrives("1.0")
	require.Contains(t, s.laptop.Run("starling __complete node show r"), "r1\nr2\n:")
	require.Contains(t, s.laptop.Run("starling __complete rollback --to ''"), "1.0\n")

	if !testing.Short() { // neither the sources nor Go are installed
		t.Log(lastLines(s.laptop.Run("starling demo"), 8), s.laptop.Run(unlocked+"starling drill lose-leader --sim 2>&1"))
	}
	for _, r := range s.robots {
		const kept = programPid + "; sudo sha256sum /etc/starling/robot.yaml /var/lib/starling/key"
		before := r.Run(kept)
		install("1.1.0", r)
		shows(r, nodeVersion, "1.1.0")
		r.Run("sudo apt-get remove -y starling && ! pgrep starlingd")
		install("1.1.0", r)
		shows(r, "systemctl is-active starlingd starling-freeze", "active active")
		s.arrives("1.0")
		require.Equal(t, before, r.Run(kept))
	}
	for _, unit := range []string{"starlingd", "starling-freeze"} {
		t.Log(lastLines(s.robots[1].Run("sudo systemd-analyze security --threshold=40 "+unit), 2),
			s.robots[1].Run("sudo grep -E '^(Rss|Pss|Anonymous):' /proc/$(systemctl show --value --property=MainPID "+unit+")/smaps_rollup"))
	}
	for i, r := range s.robots {
		t.Log(r.Run("sudo dpkg --purge starling 2>&1"))
		require.Empty(t, r.Run("sudo find /etc /usr /var -iname '*starling*'"))
		shows(r, programPid+" | cut -d' ' -f4", []string{"0.9", ""}[i])
	}
	r := s.robots[0]
	install("1.1.0", r)
	r.Run("sudo mkdir -p /var/lib/starling/maps && sudo mount --bind /opt/nav /var/lib/starling/maps")
	require.Contains(t, r.Run("sudo dpkg --purge starling && ls /opt/nav/run"), "/var/lib/starling was not removed, because it contains the mount points")

	r = s.robots[1]
	install("1.1.0", r)
	write(r, "/etc/systemd/system/starlingd.service", "[Service]\nExecStart=/opt/starling/starlingd\n")
	write(r, "/var/lib/starling/key", "")
	require.Contains(t, r.Run("sudo dpkg --purge starling && ls /var/lib/starling/key"), "not from this package")
}
