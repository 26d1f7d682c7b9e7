//go:build linux

package machines

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// TestUnits runs the systemd unit test of node/install on a real systemd instead of the fake one.
func TestUnits(t *testing.T) {
	l := New(t)
	t.Parallel()
	r := l.Machine("r1")
	build := exec.Command("go", "test", "-c", "-o", r.Path("/usr/local/bin/install.test"), module+"/node/install")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the test: %v\n%s", err, out)
	}
	l.Boot(r)
	t.Log("\n" + indent(r.Run(fmt.Sprintf("sudo STARLING_TEST_SYSTEMD=1 install.test -test.run '^TestSystemd' -test.v=%v -test.short=%v", testing.Verbose(), testing.Short()))))
}
