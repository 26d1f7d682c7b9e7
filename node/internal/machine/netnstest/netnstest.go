//go:build linux

// Package netnstest runs a test in its own network namespace. The test can create interfaces and
// addresses there, and its traffic cannot reach a real network.
package netnstest

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

const mark = "STARLING_TEST_IN_NETNS"

// Inside returns true if the test is running in its own network namespace, which has only a
// loopback interface. Otherwise it reruns the test in a child process with such a namespace, and
// returns false. If the child fails, t fails too. Without root privileges or the ip command, the
// test is skipped.
func Inside(t *testing.T) bool {
	t.Helper()
	if os.Getenv(mark) == t.Name() {
		IP(t, "link", "set", "lo", "up")
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("only root can create a network namespace")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("the command ip is not installed (package iproute2)")
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), mark+"="+t.Name())
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Skipf("cannot create a network namespace: %v", err)
	}
	if err != nil {
		t.Fatalf("in a network namespace: %v\n%s", err, out)
	}
	return false
}

// IP runs the ip command and fails the test on error.
func IP(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		t.Fatalf("ip %v: %v: %s", args, err, out)
	}
}
