//go:build linux

package machines

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// buildDatum builds two versions of a Debian library, a program that links it, and the install tree of a colcon
// workspace with that program, in the directory $1.
const buildDatum = `set -e; cd "$1"
for v in 9.1.1 9.3.0; do
	mkdir -p $v/DEBIAN $v/usr/lib
	printf 'Package: libdatum1\nVersion: %s\nArchitecture: all\nMaintainer: -\nDescription: Coordinates\n' $v >$v/DEBIAN/control
	echo "const char *datum(void) { return \"$v\"; }" | gcc -xc - -shared -fPIC -Wl,-soname,libdatum.so.1 -o $v/usr/lib/libdatum.so.1
	dpkg-deb --build $v libdatum1_$v.deb
done
mkdir -p plain install/nav/lib/nav install/nav/share/nav
echo 'const char *datum(void); int pause(void); int main(void) { datum(); return pause(); }' | gcc -xc - -xnone 9.3.0/usr/lib/libdatum.so.1 -o plain/run
cp plain/run install/nav/lib/nav/navigator
echo isolated >install/.colcon_install_layout
echo 'export PATH="$COLCON_CURRENT_PREFIX/nav/lib/nav:$PATH"' >install/setup.sh
echo '<package format="3"><name>nav</name><exec_depend>procps</exec_depend></package>' >install/nav/share/nav/package.xml
`

// TestSystemLibraries ships a program and a colcon workspace to robots with different versions of a library,
// and to one without it.
func TestSystemLibraries(t *testing.T) {
	s := newSwarm(New(t), 3)
	if _, err := exec.LookPath("gcc"); err != nil {
		t.Skip("needs gcc")
	}
	t.Parallel()
	built := t.TempDir()
	s.command(buildDatum, "sh", "-s", built)
	for _, m := range s.all() {
		s.command("", "cp", "-r", built+"/.", m.Path("/opt"))
		s.command("", "chmod", "-R", "a+rX", m.Path("/opt"))
	}
	for _, r := range s.robots {
		configure(r, "app: {min_healthy: 1s}")
	}
	s.Boot(s.all()...)
	r2, r3 := s.robots[1], s.robots[2]
	for m, version := range map[*Machine]string{s.laptop: "9.3.0", s.robots[0]: "9.3.0", r2: "9.1.1"} {
		m.Run("sudo apt-get install -y /opt/libdatum1_" + version + ".deb")
	}
	s.found()
	s.laptop.Type("starling bootstrap --voters 1 --yes")
	s.wholeAgain("at first")
	s.ship("1.0", quickly)
	s.arrives("1.0")

	for i, source := range []string{"/opt/plain", "/opt/install --run navigator"} {
		version := fmt.Sprint("2.", i)
		r3.Run("sudo dpkg --purge libdatum1")
		const started = "systemctl show --value --property=InvocationID 'starling-*app*'"
		before := r3.Run(started)
		require.NotEmpty(t, before)
		plan := s.shipBy("starling ship " + source + " --version " + version + quickly)
		require.Regexp(t, `canary +r1 r2 `, plan)
		require.Contains(t, plan, "r1: as tested")
		require.Contains(t, plan, "r2: libdatum1 9.1.1, tested with 9.3.0")
		s.Until(3*time.Minute, "r3 defers the release", func() error {
			_, err := s.laptop.Try("starling node show r3 | grep 'is deferred.*run: sudo apt install libdatum1'")
			return err
		})
		s.Until(3*time.Minute, "r2 runs the release", func() error { return runs(r2, version) })
		require.Regexp(t, `libdatum1 +9.1.1 +9.3.0 +different`, s.laptop.Run("starling node show r2"))
		require.Equal(t, before, r3.Run(started), "the program has not stopped")

		r3.Run("sudo apt-get install -y /opt/libdatum1_9.3.0.deb")
		s.arrives(version)
		s.over(version, "done")
	}
	require.Regexp(t, `procps +\S+ +\S+ +installed`, s.laptop.Run("starling node show r3"))
}
