//go:build linux

package machines

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestWorkspaces runs the results of .ci/workspaces on a robot that cannot see their build directory.
func TestWorkspaces(t *testing.T) {
	skipWithout(t, "python3-rospy")
	for _, c := range []struct{ name, run, dependency string }{
		{"catkin", "patrol --help", "pkg:deb/debian/python3-rospy@"},
		{"conda", "./run", "pkg:conda/openssl@"},
		{"pixi", "./run", "pkg:conda/openssl@"},
	} {
		t.Run(c.name, func(t *testing.T) {
			built := filepath.Join(os.Getenv("STARLING_WORKSPACES"), c.name, "release")
			if _, err := os.Stat(built); err != nil {
				t.Skip("bash .ci/long robots_as_set_up builds this: ", err)
			}
			s := newSwarm(New(t), 1)
			s.command("", "cp", "-a", built, s.laptop.Path("/opt"))
			s.Boot(s.all()...)
			s.found()
			s.laptop.Type("starling voters set laptop --yes")
			s.shipBy("starling ship /opt/release --version 1.0 --run " + strconv.Quote(c.run) + quickly)
			shows(s.robots[0], "sudo cat "+dataOf("app")+"result", "ok")
			require.Contains(t, s.laptop.Run("starling release sbom 1.0"), c.dependency)
		})
	}
}
