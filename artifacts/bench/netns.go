package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// A netnsNetwork gives each member a network namespace, connects the namespaces with a switch, and
// limits each uplink with the kernel's token bucket (tc tbf). The limit is therefore identical and
// transparent for all systems, and the kernel counts the bytes that each member sends. The switch
// is a bridge or the link emulator.
type netnsNetwork struct {
	bridge   string    // the namespace of the switch
	members  []string  // namespaces
	emulator *emulator // nil with a bridge
}

const (
	// headers is the overhead of Ethernet, IP and TCP with timestamps for a payload of segment
	// bytes.
	headers, segment = 66, 1448
	// bucketBytes is the depth of the token bucket: one and a half offloaded (GSO) packets.
	bucketBytes = 96 << 10
	// defaultQueue is how long a packet may wait in the bucket before it is dropped.
	defaultQueue = 50 * time.Millisecond
	// subnet is the prefix of the members' addresses.
	subnet = "10.231.0."
)

// errNoNetns means that network namespaces are not available on this machine.
var errNoNetns = errors.New("limited links need root, ip and tc (iproute2)")

func canUseNetns() error {
	if os.Geteuid() != 0 {
		return errNoNetns
	}
	for _, tool := range []string{"ip", "tc"} {
		if _, err := exec.LookPath(tool); err != nil {
			return errNoNetns
		}
	}
	return nil
}

// newNetnsNetwork connects n members by a bridge. Uplinks carry bytesPerSec of payload; zero is no
// limit. Downlinks have no limit.
func newNetnsNetwork(n int, bytesPerSec int64) (*netnsNetwork, error) {
	w, err := newNamespaces(n)
	if err != nil {
		return nil, err
	}
	err = run("ip -n "+w.bridge+" link add br0 type bridge", "ip -n "+w.bridge+" link set br0 up")
	for i := 0; i < n && err == nil; i++ {
		err = run(
			fmt.Sprintf("ip -n %s link add v%d type veth peer name eth0 netns %s", w.bridge, i, w.members[i]),
			fmt.Sprintf("ip -n %s link set v%d master br0 up", w.bridge, i),
		)
	}
	if err == nil {
		err = w.configure(uplink{bitsPerSec: 8 * bytesPerSec * (segment + headers) / segment, bucketBytes: bucketBytes, queue: defaultQueue})
	}
	if err != nil {
		return nil, errors.Join(err, w.close())
	}
	return w, nil
}

// newNamespaces creates the namespaces of the switch and of n members.
func newNamespaces(n int) (*netnsNetwork, error) {
	if err := canUseNetns(); err != nil {
		return nil, err
	}
	w := &netnsNetwork{bridge: fmt.Sprintf("stl%d", os.Getpid())}
	if err := run("ip netns add " + w.bridge); err != nil {
		return nil, err
	}
	for i := range n {
		ns := fmt.Sprintf("%sm%d", w.bridge, i)
		if err := run("ip netns add " + ns); err != nil {
			return nil, errors.Join(err, w.close())
		}
		w.members = append(w.members, ns)
	}
	return w, nil
}

// An uplink is the configuration of a member's interface.
type uplink struct {
	bitsPerSec  int64 // headers included; zero is no limit
	bucketBytes int
	queue       time.Duration // the longest wait in the bucket; later packets are dropped
	refuseBBR   bool
	laptop      *uplink // the rate, bucket and queue of member 0; nil if they are the same
}

// of returns the rate limit of member i.
func (u uplink) of(i int) uplink {
	if i == 0 && u.laptop != nil {
		return *u.laptop
	}
	return u
}

// configure gives each member's eth0 an address, routes and a rate limit.
//
// The route to the subnet makes CUBIC the default congestion control, regardless of this host's
// setting. CUBIC is also the default on Debian, Ubuntu and Raspberry Pi OS. If u.refuseBBR is set,
// the route locks that choice. The kernel then refuses TCP_CONGESTION on connected sockets, with
// the same error as a host that does not allow BBR.
func (w *netnsNetwork) configure(u uplink) error {
	congestion := "congctl cubic"
	if u.refuseBBR {
		congestion = "congctl lock cubic"
	}
	for i, ns := range w.members {
		ip := "ip -n " + ns + " "
		commands := []string{
			ip + "link set lo up",
			ip + "link set eth0 addrgenmode none up", // no IPv6, which would bypass the route
			ip + "addr add " + w.addr(i) + "/24 brd + dev eth0 noprefixroute",
			ip + "route add " + subnet + "0/24 dev eth0 src " + w.addr(i) + " " + congestion,
			ip + "route add default dev eth0",
		}
		if u := u.of(i); u.bitsPerSec > 0 {
			commands = append(commands, fmt.Sprintf("tc -n %s qdisc add dev eth0 root tbf rate %dbit burst %d latency %dms",
				ns, u.bitsPerSec, u.bucketBytes, u.queue.Milliseconds()))
		}
		if err := run(commands...); err != nil {
			return err
		}
	}
	return nil
}

// onePacketEach disables segmentation offload, so that packets are sent and received individually,
// as on a radio. Otherwise virtual Ethernet devices carry up to 64 KiB at once, and readers wake up
// unrealistically rarely.
func (w *netnsNetwork) onePacketEach() error {
	for _, ns := range w.members {
		if err := run("ip -n " + ns + " link set eth0 gso_max_segs 1"); err != nil {
			return err
		}
	}
	return nil
}

func (w *netnsNetwork) addr(i int) string { return subnet + strconv.Itoa(i+1) }

// prefix returns the wrapper command that runs a command in the namespace of member i.
func (w *netnsNetwork) prefix(i int) []string { return []string{"ip", "netns", "exec", w.members[i]} }

// inside calls f on a thread in the network namespace of member i. Sockets that f opens remain in
// that namespace after f returns.
func (w *netnsNetwork) inside(i int, f func() error) error {
	var g errgroup.Group
	g.Go(func() error {
		runtime.LockOSThread()
		home, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			return err
		}
		defer home.Close()
		member, err := os.Open("/run/netns/" + w.members[i])
		if err != nil {
			return err
		}
		defer member.Close()
		if err := unix.Setns(int(member.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		failed := f()
		// The thread must survive: it may have started nodes, which die with it (Pdeathsig).
		if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
			return errors.Join(failed, err) // still locked, so no other goroutine gets the thread
		}
		runtime.UnlockOSThread()
		return failed
	})
	return g.Wait()
}

// sent returns how many bytes member i has sent, including headers.
func (w *netnsNetwork) sent(i int) (int64, error) {
	sent, _, err := w.traffic(i)
	return sent, err
}

func (w *netnsNetwork) traffic(i int) (sent, received int64, err error) {
	out, err := exec.Command("ip", "-n", w.members[i], "-s", "-j", "link", "show", "eth0").Output()
	if err != nil {
		return 0, 0, err
	}
	var links []struct {
		Stats64 struct{ TX, RX struct{ Bytes int64 } }
	}
	if err := json.Unmarshal(out, &links); err != nil || len(links) != 1 {
		return 0, 0, fmt.Errorf("read the counters of %s: %s: %w", w.members[i], out, err)
	}
	return links[0].Stats64.TX.Bytes, links[0].Stats64.RX.Bytes, nil
}

// close kills the processes left in the namespaces, such as the robots' programs, and removes the
// namespaces.
func (w *netnsNetwork) close() error {
	var errs []error
	if w.emulator != nil {
		errs = append(errs, w.emulator.stop())
	}
	for _, ns := range append(w.members, w.bridge) {
		pids, err := exec.Command("ip", "netns", "pids", ns).Output()
		errs = append(errs, err)
		for pid := range strings.FieldsSeq(string(pids)) {
			if n, err := strconv.Atoi(pid); err == nil {
				_ = syscall.Kill(n, syscall.SIGKILL) // it may have exited already
			}
		}
		errs = append(errs, run("ip netns del "+ns))
	}
	return errors.Join(errs...)
}

// run runs each line as a command. Lines are split at spaces, without support for quoting.
func run(lines ...string) error {
	for _, line := range lines {
		if err := runTool(context.Background(), strings.Fields(line)...); err != nil {
			return err
		}
	}
	return nil
}

// runTool runs a command. If the command fails, the error includes the start of its output.
func runTool(ctx context.Context, argv ...string) error {
	if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %.1000s: %w", strings.Join(argv, " "), strings.TrimSpace(string(out)), err)
	}
	return nil
}
