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

// Three services in two images, on a network of their own. nav is Python, in one layer with its interpreter.
const (
	composeFile = `services:
  nav:
    image: nav:latest
    command: [/usr/bin/python3.11, /app/nav.py]
    volumes: ["${STARLING_DATA}:/data"]
  cam:
    image: tools:1
    command: [/bin/busybox, sleep, "9999"]
    healthcheck: {test: [CMD, /bin/busybox, "%v"], interval: 5s, retries: 1}
  lidar:
    image: tools:1
    command: [/bin/busybox, sleep, "9999"]
    depends_on: [cam]
    restart: always
`
	navProgram = "import time\nwhile True:\n    open('/data/speed', 'w').write('%s')\n    time.sleep(1)\n"
	buildNav   = `tar -C / -ch /usr/bin/python3.11 /usr/lib/python3.11 $(ldd /usr/bin/python3.11 | grep -o '/[^ ]*') /app | podman import - nav:latest`
	buildTools = `mkdir -p tools/bin && cp /bin/busybox tools/bin && ln -s busybox tools/bin/sh && tar -C tools -c . | podman import - tools:1`
)

// TestCompose ships a compose file to three machines, then a change of one Python file, then a sick service. It
// prints what the first two cost on the wire.
func TestCompose(t *testing.T) {
	s := newSwarm(New(t), 3)
	t.Parallel()
	s.withPodman()
	for _, r := range s.robots {
		configure(r, "app: {min_healthy: 3s, grace: 1s}")
	}
	s.Boot(s.all()...)
	s.found()
	s.laptop.Run(buildTools)
	ship := func(version string, well bool) {
		write(s.laptop, "/opt/robot/compose.yaml", fmt.Sprintf(composeFile, well))
		write(s.laptop, "/app/nav.py", fmt.Sprintf(navProgram, version))
		s.laptop.Run(buildNav)
		s.shipBy("starling ship /opt/robot/compose.yaml --version " + version + quickly)
	}
	allRun := func(version string) {
		t.Helper()
		for _, r := range s.robots {
			shows(r, "sudo podman ps --quiet | wc -l; sudo podman ps --all --quiet | wc -l; cat /var/lib/starling/slots/app/data/speed", "3 3 "+version)
		}
	}
	received := func() (bytes int) { // by a robot, on average: headers, gossip and votes too
		for _, r := range s.robots {
			n, err := strconv.Atoi(strings.TrimSpace(r.Run("cat /sys/class/net/eth0/statistics/rx_bytes")))
			require.NoError(t, err)
			bytes += n / len(s.robots)
		}
		return bytes
	}
	ship("1.0", true)
	s.laptop.Type("starling begin --voters 1 --yes")
	s.arrives("1.0")
	allRun("1.0")
	whole := received()

	ship("1.1", true)
	s.over("1.1", "done")
	change := received() - whole
	allRun("1.1")
	t.Logf("a release of %s MiB: a robot takes in %d KiB for the first, %d KiB when one Python file has changed",
		strings.Fields(s.robots[0].Run("sudo du -sm /var/lib/starling/slots/app/a"))[0], whole>>10, change>>10)
	require.Less(t, change, whole/10)

	ship("1.2", false)
	require.Contains(t, s.over("1.2", "reverted"), "cam is unhealthy")
	allRun("1.1")

	r := s.robots[1]
	before := r.Run("sudo podman ps --quiet")
	r.Run("sudo systemctl restart starlingd")
	r.Run("sudo starling status")
	require.Equal(t, before, r.Run("sudo podman ps --quiet"), "the node's restart is nothing to them")
	r.Cut()
	r.must(os.Remove(r.Path("/var/lib/starling/slots/app/data/speed")))
	s.Boot(r)
	allRun("1.1")
}
