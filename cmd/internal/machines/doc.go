//go:build linux

// Package machines boots Debian machines with a real systemd as PID 1. It serves tests of behaviour
// that loopback cannot reproduce: units and their cgroups, power cuts, address changes, and
// networks without a gateway. The harness is in the files lab*_test.go, and the tests are in the
// other files.
//
//	func TestMain(m *testing.M) { Main(m) }
//
//	lab := New(t)
//	yard := lab.Switch()
//	r1 := lab.Machine("r1").Plug(yard, "10.77.0.11/24")
//	lab.Boot(r1)
//	r1.Run("sudo systemctl restart starlingd")
//	r1.Cut()
//
// A machine is a systemd-nspawn(1) container in its own network namespace. Its disk is an in-memory
// overlay on a shared Debian root file system. It boots in about two seconds.
//
// Lab.EmulatedSwitch adds delay, jitter, burst loss, fades and a shared channel.
// Lab.NAT adds a router with a private network.
//
// Machine.Cut only kills processes. TestBoots and TestPowerCuts use a guest in QEMU instead, which has
// a bootloader, a kernel and a disk that loses unsynced writes. .ci/boots runs them.
//
// # Running the tests
//
// The tests need root and the Debian packages debootstrap, systemd-container, iproute2 and
// nftables. They are skipped unless STARLING_MACHINES is set:
//
//	sudo STARLING_MACHINES=1 go test -v -short ./cmd/internal/machines    # minutes; .ci/run does most of it
//	sudo STARLING_MACHINES=1 go test -v -timeout 0 ./cmd/internal/machines # all, as .ci/long
//
// The first run creates the root file system in starling-machines in the user's cache directory.
// That directory can be deleted whenever no test is running.
//
// # Opening a shell on a machine
//
// With STARLING_MACHINES=hold, each test leaves its machines running when it ends, and prints the
// commands to open a shell on them. Ctrl-C stops the machines.
//
// # Isolation and cleanup
//
// The test binary runs as PID 1 in its own namespaces. However it exits, the kernel kills all of
// its processes and removes its mounts and networks. No traffic reaches another network, and
// concurrent runs are isolated from each other.
package machines
