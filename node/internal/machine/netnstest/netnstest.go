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

// The addresses that InsideBlackHole adds. They are local, but are not loopback addresses.
const IPv4, IPv6 = "10.77.0.1", "fd77::1"

// InsideBlackHole is like Inside, but the namespace has an MTU of 1,500 bytes and silently drops
// packets of more than 1,280 bytes. Without the nft command, the test is skipped.
func InsideBlackHole(t *testing.T) bool {
	t.Helper()
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("the command nft is not installed (package nftables)")
	}
	if !Inside(t) {
		return false
	}
	IP(t, "link", "set", "lo", "mtu", "1500", "gso_max_segs", "1") // the filter must see single packets
	IP(t, "addr", "add", IPv4, "dev", "lo")
	IP(t, "addr", "add", IPv6, "dev", "lo", "nodad")
	const rules = "add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c meta length > 1280 drop"
	if out, err := exec.Command("nft", rules).CombinedOutput(); err != nil {
		t.Fatalf("nft %s: %v: %s", rules, err, out)
	}
	return true
}
