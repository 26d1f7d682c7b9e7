//go:build linux

package machines

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The planner is a Python program, in one layer with its interpreter. The two image names have the
// same suffix.
const (
	composeFile = `services:
  planner:
    image: acme/nav:${TAG}
    command: [/usr/bin/python3.11, /app/planner.py]
    volumes: ["${STARLING_DATA}:/data"]
    depends_on: [motors]
    restart: always
  motors:
    image: nav:1
    command: [/bin/sh, -c, "trap 'echo motors-off >>/data/stops; exit' TERM; while busybox sleep 0.5; do :; done"]
    volumes: ["${STARLING_DATA}:/data"]
    restart: unless-stopped
  cam:
    image: nav:1
    command: [/bin/busybox, sleep, "9999"]
    stop_signal: SIGKILL
    healthcheck: {test: [CMD, /bin/sh, -c, "exec busybox %v"], interval: 5s, retries: 1}
%s`
	// /state is a VOLUME of the image. The planner needs a second to brake.
	plannerProgram = `import os, signal, sys, time
def brake(*_):
    time.sleep(1)
    open('/data/stops', 'a').write('braked\n')
    sys.exit(0)
signal.signal(signal.SIGTERM, brake)
print('planner %[1]s restarted:', os.path.exists('/started'), flush=True)
open('/started', 'w')
open('/state/versions', 'a').write('%[1]s\n')
while True:
    open('/data/running', 'w').write('%[1]s')
    open('/data/history', 'w').write(open('/state/versions').read())
    time.sleep(1)
`
	buildPlanner = `tar -C / -ch /usr/bin/python3.11 /usr/lib/python3.11 $(ldd /usr/bin/python3.11 | grep -o '/[^ ]*') /app |
		%s import --change 'VOLUME /state' - acme/nav:1`
	buildTools = `mkdir -p tools/bin && cp /bin/busybox tools/bin && ln -s busybox tools/bin/sh &&
		tar -C tools -c . | %s import --change 'ENV PATH=/bin' - nav:1`
	appData = "/var/lib/starling/slots/app/data/"
)

// A composeSwarm is a swarm that runs composeFile on one engine.
type composeSwarm struct {
	*swarm
	engine engineSetup
}

// TestCompose ships good and bad compose releases to each engine, and cuts the power.
func TestCompose(t *testing.T) {
	t.Parallel()
	for _, e := range engineSetups {
		t.Run(e.name, func(t *testing.T) {
			s := composeSwarm{newSwarm(New(t), 2), e}
			e.install(s.swarm)
			t.Parallel()
			for _, r := range s.robots {
				configure(r, "app: {min_healthy: 3s, grace: 3s}")
			}
			e.boot(s.swarm)
			s.found()
			s.laptop.Run(fmt.Sprintf(buildTools, e.command))
			s.goodReleases()
			s.badRelease()
			s.restarts()
			s.powerCutDuringTrial()
			s.hostIPC()
		})
	}
}

// ship builds and ships a version. more holds additional keys for the service cam.
func (s composeSwarm) ship(version string, healthy bool, more string) {
	python := strings.NewReplacer("python3.11", strings.TrimSpace(s.laptop.Run("readlink /usr/bin/python3")))
	write(s.laptop, "/opt/robot/compose.yaml", python.Replace(fmt.Sprintf(composeFile, healthy, more)))
	write(s.laptop, "/opt/robot/.env", "TAG=1\n")
	write(s.laptop, "/app/planner.py", fmt.Sprintf(plannerProgram, version))
	s.laptop.Run(python.Replace(fmt.Sprintf(buildPlanner, s.engine.command)))
	s.shipBy("starling ship /opt/robot/compose.yaml --version " + version + quickly + " --canary r2")
}

// withEngine replaces the word ENGINE in a command line.
func (s composeSwarm) withEngine(line string) string {
	return strings.ReplaceAll(line, "ENGINE", "sudo "+s.engine.command)
}

// allRun waits until each robot has three containers, all running, and one volume.
func (s composeSwarm) allRun(version string) {
	s.t.Helper()
	const counts = "ENGINE ps --quiet | wc -l; ENGINE ps --all --quiet | wc -l; ENGINE volume ls --quiet | wc -l"
	for _, r := range s.robots {
		shows(r, s.withEngine(counts)+"; sudo cat "+appData+"running", "3 3 1 "+version)
	}
}

// received returns the bytes that a robot has received on average, including gossip and votes.
func (s composeSwarm) received() (bytes int) {
	for _, r := range s.robots {
		n, err := strconv.Atoi(strings.TrimSpace(r.Run("cat /sys/class/net/eth0/statistics/rx_bytes")))
		require.NoError(s.t, err)
		bytes += n / len(s.robots)
	}
	return bytes
}

func (s composeSwarm) goodReleases() {
	s.ship("1.0", true, "")
	s.laptop.Type("starling bootstrap --voters 1 --yes")
	s.arrives("1.0")
	s.allRun("1.0")
	whole := s.received()

	s.ship("1.1", true, "")
	s.over("1.1", "done")
	change := s.received() - whole
	s.allRun("1.1")
	r := s.robots[0]
	s.t.Logf("a release of %s MiB: a robot receives %d KiB for the first, and %d KiB when one Python file has changed",
		strings.Fields(r.Run("sudo du -sm /var/lib/starling/slots/app/a"))[0], whole>>10, change>>10)
	require.Less(s.t, change, whole/10)
	shows(r, "sudo cat "+appData+"stops", "braked motors-off")
	shows(r, "sudo cat "+appData+"history", "1.0 1.1")
	logs := r.Run(s.withEngine("ENGINE inspect --format '{{json .HostConfig.LogConfig}}' $(ENGINE ps --quiet)"))
	for line := range strings.Lines(logs) {
		require.Regexp(s.t, `"(max-size|Size)":"[1-9]`, line, "the service's log has no bound")
	}
}

func (s composeSwarm) badRelease() {
	s.ship("1.2", false, "")
	require.Contains(s.t, s.over("1.2", "reverted"), "cam is unhealthy")
	s.allRun("1.1")
}

func (s composeSwarm) restarts() {
	r := s.robots[1]
	before := r.Run(s.withEngine("ENGINE ps --quiet"))
	r.Run("sudo systemctl restart starlingd")
	r.Run("sudo starling status")
	require.Equal(s.t, before, r.Run(s.withEngine("ENGINE ps --quiet")), "restarting the node must not restart services")

	r.Run("sudo pkill -KILL --full '^/usr/bin/python3.* /app/planner.py'")
	shows(r, "sudo grep -c 'planner 1.1 restarted: True' /var/lib/starling/slots/app/log", "1")
	s.allRun("1.1")

	r.Run("sudo rm " + appData + "stops")
	r.PowerOff()
	stops, err := os.ReadFile(r.Path(appData + "stops"))
	require.NoError(s.t, err)
	require.Equal(s.t, "braked\nmotors-off\n", string(stops), "the order at shutdown")
	s.bootAgain(r)
	s.allRun("1.1")

	r.Cut()
	s.bootAgain(r)
	s.allRun("1.1")
}

// bootAgain removes the file that shows the running version, and boots the robot.
func (s composeSwarm) bootAgain(r *Machine) {
	r.must(os.Remove(r.Path(appData + "running")))
	s.Boot(r)
}

// powerCutDuringTrial cuts the power while a release that never becomes healthy is on trial.
func (s composeSwarm) powerCutDuringTrial() {
	r := s.robots[1]
	write(s.laptop, "/opt/robot/starling-release.yaml", "probes: [{name: never, exec: [/bin/false], start_after: 40s, fail_after: 1}]\n")
	s.ship("1.3", true, "")
	shows(r, "sudo cat "+appData+"running", "1.3")
	r.Cut()

	// Without the node, the engine must not start the uncommitted release.
	enabled := r.Path("/etc/systemd/system/multi-user.target.wants/starlingd.service")
	r.must(os.Rename(enabled, r.Path("/starlingd.link")))
	s.bootAgain(r)
	r.Run(s.withEngine("ENGINE version")) // Docker responds after it has restarted containers
	require.Empty(s.t, r.Run(s.withEngine("ENGINE ps --quiet")))
	r.Run("sudo systemctl enable --now starlingd")
	s.over("1.3", "reverted")
	s.allRun("1.1")
	s.laptop.Run("sudo rm /opt/robot/starling-release.yaml")
}

// hostIPC ships a key that podman-compose ignores.
func (s composeSwarm) hostIPC() {
	r := s.robots[1]
	s.ship("1.4", true, "    ipc: host\n")
	if !s.engine.dockersTool {
		shows(s.laptop, "starling rollout explain "+r.Name+" | grep -o -m1 'podman-compose ignores ipc'", "podman-compose ignores ipc")
		s.allRun("1.1")
		return
	}
	s.over("1.4", "done")
	s.allRun("1.4")
	shows(r, "sudo readlink /proc/$(pgrep --full '^/bin/busybox sleep 9999')/ns/ipc", strings.TrimSpace(r.Run("readlink /proc/self/ns/ipc")))
	shows(r, s.withEngine("ENGINE images --quiet | sort -u | wc -l"), "3") // the tools, and a planner per slot
}
