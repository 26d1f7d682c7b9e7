//go:build linux

package machines

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestNewSite follows the guides for the background service, a base station and provisioning from one
// disk image.
func TestNewSite(t *testing.T) {
	l := New(t)
	if testing.Short() {
		t.Skip("takes over a minute")
	}
	t.Parallel()
	yard := l.Switch()
	s := &swarm{Lab: l, yard: yard, laptop: l.Machine("laptop").Plug(yard, "10.77.0.1/24")}
	laptop, base := s.laptop, l.Machine("shed").Plug(yard, "10.77.0.2/24")
	// The minimal Debian lacks pam_systemd, which would set this variable.
	write(laptop, "/etc/systemd/system/user@.service.d/runtime.conf", "[Service]\nEnvironment=XDG_RUNTIME_DIR=/run/user/%i\n")
	l.Boot(laptop, base)
	run := func(m *Machine, line string) string {
		t.Helper()
		out := m.Run(line + " 2>&1")
		t.Logf("%s$ %s\n%s", m.Name, line, out)
		return out
	}
	fails := func(line, text string) {
		t.Helper()
		_, err := laptop.Try(line)
		require.ErrorContains(t, err, text)
		t.Log(err)
	}
	shown := func(m *Machine, line, text string) {
		t.Helper()
		l.Until(3*time.Minute, line+" shows "+text, func() error {
			if out, err := m.Try(line); err != nil || !strings.Contains(out, text) {
				return fmt.Errorf("%s: %w", out, err)
			}
			return nil
		})
	}

	// The service needs a user manager, and does not replace a node in a terminal.
	laptop.Run(unlocked + "starling init orchard")
	fails(unlocked+"starling agent --service", "sudo loginctl enable-linger user")
	laptop.Run("sudo loginctl enable-linger user")
	shown(laptop, "starling agent status", "No service is installed")
	laptop.Run(unlocked + "starling agent >/dev/null 2>&1 & echo $! >pid")
	shown(laptop, "starling status", "Swarm orchard")
	fails(unlocked+"starling agent --service", "already running, but not as a service")
	laptop.Run("kill $(cat pid) && tail --pid $(cat pid) -f /dev/null")

	// A typed passphrase is neither stored nor left in the key cache.
	t.Log(laptop.Type("starling agent --service", "assphrase", passphrase))
	require.Contains(t, run(laptop, "starling agent status"), "is running")
	fails("starling freeze --yes --reason test </dev/null", "passphrase")
	fails("grep -r '"+passphrase+"' .config", "exit status 1")

	// A second swarm has its own service, with other ports. Root gets a system unit.
	laptop.Run("sudo " + unlocked + "starling init vineyard")
	run(laptop, "sudo "+unlocked+"starling agent --service")
	require.Contains(t, laptop.Run("sudo starling invite -o /root/invite.json"), ":7957")
	laptop.Run("sudo starling agent stop --remove")
	require.Contains(t, laptop.Run("sudo starling agent status"), "No service is installed")
	laptop.Run("sudo " + unlocked + "starling init field --dir /root/field --listen 127.0.0.1:0")
	run(laptop, "sudo "+unlocked+"starling agent --service --dir /root/field")
	laptop.Run("systemctl is-active 'starling-agent-field-*' && sudo starling agent stop --remove --dir /root/field")

	// With a passphrase file, the service survives a power cut.
	run(laptop, "umask 077 && echo '"+passphrase+"' >secret && starling agent --service --passphrase-file secret")
	laptop.Cut()
	l.Boot(laptop)
	shown(laptop, "starling status", "Swarm orchard")

	run(laptop, "starling invite --role base -o base.json")
	laptop.CopyTo("base.json", base)
	require.Contains(t, run(base, "sudo starling join base.json --service"), "this base station now downloads")

	// All robots have the same files. The first two even have the same machine ID.
	run(laptop, "starling invite --uses 3 -o image.json")
	for i, id := range []string{"a", "a", "b"} {
		r := l.Machine(fmt.Sprint("r", i+1)).Plug(yard, fmt.Sprintf("10.77.0.%d/24", 11+i))
		r.must(os.WriteFile(r.Path("/etc/machine-id"), []byte(strings.Repeat(id, 32)+"\n"), 0o644))
		l.command("", "install", "-m", "644", "../../package/examples/starling-first-boot.service", r.Path("/etc/systemd/system"))
		l.command("", "install", "-m", "600", laptop.Path("/home/user/image.json"), r.Path("/etc/starling-invite.json"))
		l.command("", "systemctl", "--root="+r.Path("/"), "enable", "starling-first-boot.service")
		s.robots = append(s.robots, r)
	}
	l.Boot(s.robots...)
	for _, name := range []string{"robot-aaaaaa ", "robot-aaaaaa-2 ", "robot-bbbbbb "} {
		shown(laptop, "starling node ls", name)
	}
	for _, r := range s.robots {
		shown(r, "ls /etc/starling-invite.json /var/lib/starling/pending-invite 2>&1 | grep -c 'No such file'", "2")
	}
	shown(laptop, "starling status --json", `"generation"`) // the base station is the fourth voter

	// The laptop leaves as soon as it may.
	s.build("1.0")
	run(laptop, unlocked+"starling ship ./build --version 1.0 --quick --yes --detach")
	shown(laptop, "starling status", "safe to switch off: shed has a complete copy of app 1.0")
	require.Contains(t, run(laptop, "starling watch --timeout 5s 2>&1 || true"), "Laptop: safe to switch off: shed has a complete copy of app 1.0")
	require.Contains(t, run(laptop, "starling agent stop --remove"), "Removed")
	fails("starling status", "exit status")
	require.Empty(t, laptop.Run("find .config/systemd -name 'starling*'"))
	s.arrives("1.0")
	require.Regexp(t, `Stored +app 1\.0`, run(base, "sudo starling status"))
}
