//go:build linux

package machines

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestNoShell configures a robot with default settings from the laptop alone. After "join", the commands on
// the robot only observe it, or restart its node as a crash would.
func TestNoShell(t *testing.T) {
	if _, err := exec.LookPath("g++"); err != nil {
		t.Skip("needs g++")
	}
	s := newSwarm(New(t), 1)
	t.Parallel()
	r := s.robots[0]
	s.withPackages("1.0.0", "1.1.0")
	s.withPodman()
	write(s.laptop, "/opt/mission/starling-release.yaml", "gate: {mode: hold}\nuser: nobody\nenv: {MISSION_SECONDS: 3600}\nprobes: [{name: ready, file: ready, start_after: 1m}]\n")
	s.command("", "g++", "-std=c++17", "-static", "-o", s.laptop.Path("/opt/mission/run"), "../../starling/examples/mission/mission.cpp")
	s.Boot(s.all()...)
	install("1.0.0", s.all()...)
	s.found()
	s.laptop.Type("starling bootstrap --voters 1 --yes")
	s.wholeAgain("at first")
	ship := func(what, version string) {
		t.Helper()
		s.shipBy("starling ship " + what + " --version " + version + quickly)
		s.over(version, "done")
	}
	holds := func() {
		t.Helper()
		for _, component := range []string{"app", "arm"} {
			shows(r, "sudo starling lock show --component "+component+" | grep -c 'held by program-mission'", "1")
		}
	}

	ship("/opt/mission", "1.0")
	s.laptop.Run("echo weights >yolo.bin")
	ship("yolo.bin --component models", "5")
	shows(r, "sudo -u nobody cat /var/lib/starling/slots/models/current/yolo.bin", "weights")
	s.laptop.Run(`tar -C /opt -c mission/run | podman import --change 'ENTRYPOINT ["/mission/run"]' - arm && podman save arm >arm.tar`)
	s.laptop.Run("sed 's/^user:.*/user: \"65534\"/' /opt/mission/starling-release.yaml >arm.yaml")
	ship("arm.tar --component arm --add --driver container --settings arm.yaml", "2")
	holds()

	r.Run("sudo systemctl restart starlingd")
	holds()
	s.shipAgent("/opt/1.1.0.deb", "1.1.0")
	s.over("1.1.0", "done")
	s.agentsAre("1.1.0")
	shows(r, "sudo /proc/$(systemctl show --value --property=MainPID starling-freeze)/exe --version | cut -d' ' -f2", "1.1.0")

	// The container still reaches the node, and learns that its lock delays its removal.
	s.wholeAgain("after the update")
	s.shipBy("starling component rm arm" + quickly)
	holds()
	shows(r, "sudo starling logs --component arm | grep -o -e 'mission started' -e 'hold is lost' -e 'update is waiting'", "mission started update is waiting")
	require.NotContains(t, r.Run("sudo starling logs --component app"), "hold is lost")
	shows(r, "pgrep --count --exact run", "2")
}
