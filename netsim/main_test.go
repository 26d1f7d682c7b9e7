package netsim

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/netsim/exact"
)

// exactVariable makes each test run in its own process with the deterministic runtime, so that a
// failure can be replayed. Without it, each run of a test has a different random schedule.
const exactVariable = "NETSIM_EXACT"

func TestMain(m *testing.M) {
	if os.Getenv(exactVariable) == "" {
		os.Exit(m.Run())
	}
	if err := runExactly(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runExactly rebuilds this test binary with the deterministic runtime, runs the selected tests in it,
// and exits.
func runExactly() error {
	overlay, _, err := exact.Overlay("")
	if err != nil {
		return err
	}
	// go test removes the directory of the running binary.
	program := filepath.Join(filepath.Dir(os.Args[0]), "exact.test")
	build, err := exact.GoCommand(context.Background(), "", "test", "-c", "-buildvcs=false", "-overlay", overlay, "-o", program)
	if err != nil {
		return err
	}
	build.Stderr = os.Stderr
	if err := build.Run(); err != nil {
		return fmt.Errorf("build the tests with the deterministic runtime: %w", err)
	}
	child := func(args ...string) ([]byte, error) {
		cmd := exec.Command(program, args...)
		cmd.Env = append(append(os.Environ(), exact.Env(0)...), exactVariable+"=")
		return cmd.CombinedOutput()
	}
	names, err := child("-test.list", "^Test")
	if err != nil || len(names) == 0 {
		return errors.Join(fmt.Errorf("cannot list the tests: %s", names), err)
	}
	var tests []testing.InternalTest
	for name := range strings.FieldsSeq(string(names)) {
		tests = append(tests, testing.InternalTest{Name: name, F: func(t *testing.T) {
			t.Parallel()
			out, err := child("-test.v", "-test.timeout=30m", "-test.run=^"+name+"$")
			if t.Logf("%s", out); err != nil {
				t.Fatal(err)
			}
		}})
	}
	flag.Parse()
	if err := flag.Set("test.testlogfile", ""); err != nil { // testing.Main cannot write it
		return err
	}
	testing.Main(regexp.MatchString, tests, nil, nil)
	return nil
}
