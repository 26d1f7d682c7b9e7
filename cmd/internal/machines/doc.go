//go:build linux

// Package machines boots Debian machines with a real systemd as PID 1 for tests of what
// loopback cannot show: units and their cgroups, power cuts, addresses that change, networks
// without a gateway.
//
//	func TestMain(m *testing.M) { machines.Main(m) }
//
//	lab := machines.New(t)
//	yard := lab.Switch()
//	r1 := lab.Machine("r1").Plug(yard, "10.77.0.11/24")
//	lab.Boot(r1)
//	r1.Run("sudo systemctl restart starlingd")
//	r1.Cut()
//
// A machine is a container of systemd-nspawn (1) in a network namespace of its own, whose disk
// is a layer in memory over a Debian tree that all share. It boots in about two seconds.
//
// [Lab.EmulatedSwitch] adds delay, jitter, burst loss, fades and a shared channel.
//
// # Running the tests
//
// They need root and Debian's debootstrap, systemd-container, iproute2 and nftables, and are
// skipped unless they are asked for:
//
//	sudo STARLING_MACHINES=1 go test -v -short ./cmd/internal/machines    # minutes; .ci/run does most of it
//	sudo STARLING_MACHINES=1 go test -v -timeout 0 ./cmd/internal/machines # all, as .ci/long
//
// The first run makes the Debian tree in the user's cache folder (starling-machines), which may
// be removed at any time that no test runs.
//
// # A shell on a machine
//
// With STARLING_MACHINES=hold the machines of each test stay on when it has ended, and it says
// how to get a shell on them. Ctrl-C ends them.
//
// # What is left afterwards
//
// The tests run as PID 1 of namespaces of their own. However they end, the kernel ends every
// process that they have started and takes back their mounts and networks; nothing that they
// send reaches another network. Several runs do not see each other.
package machines
