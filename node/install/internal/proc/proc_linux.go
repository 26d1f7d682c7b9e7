package proc

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// FindsByEnvironment reports whether Payloads works on this system, so that a pid file is optional.
const FindsByEnvironment = true

// bootID identifies this boot. Process start times are relative to it.
var bootID = sync.OnceValue(func() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(id))
})

// kernelThread is the process flag PF_KTHREAD.
const kernelThread = 0x200000

// stat holds fields of /proc/PID/stat (proc_pid_stat(5)).
type stat struct {
	pid     int
	name    string // field 2, at most 15 bytes
	state   byte
	parent  int    // field 4
	session int    // field 6
	kernel  bool   // field 9: a kernel thread, which has no environment
	start   string // field 22, clock ticks since boot
}

func readStat(pid int) (stat, bool) {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return stat{}, false
	}
	// The name may contain any character, but no later field has a parenthesis.
	text := string(data)
	from, to := strings.IndexByte(text, '('), strings.LastIndexByte(text, ')')
	if from < 0 || to < from {
		return stat{}, false
	}
	f := strings.Fields(text[to+1:])
	if len(f) < 20 {
		return stat{}, false
	}
	parent, err := strconv.Atoi(f[1])
	session, err2 := strconv.Atoi(f[3])
	flags, err3 := strconv.ParseUint(f[6], 10, 64)
	return stat{pid: pid, name: text[from+1 : to], state: f[0][0], parent: parent, session: session, kernel: flags&kernelThread != 0, start: f[19]},
		errors.Join(err, err2, err3) == nil
}

// dead reports whether the process is a zombie or dead.
func (s stat) dead() bool { return s.state == 'Z' || s.state == 'X' || s.state == 'x' }

func (s stat) process() Process {
	return Process{PID: s.pid, Started: bootID() + "/" + s.start, Name: outcome.Printable(s.name)}
}

// Lookup returns the start time of the process with the given PID, and whether it is running.
func Lookup(pid int) (started string, running bool) {
	s, ok := readStat(pid)
	if !ok {
		return "", false
	}
	return bootID() + "/" + s.start, !s.dead()
}

// listPIDs returns the IDs of all processes.
func listPIDs() (pids []int) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return nil
	}
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// listAll returns all running processes.
func listAll() (all []stat) {
	for _, pid := range listPIDs() {
		if s, ok := readStat(pid); ok && !s.dead() {
			all = append(all, s)
		}
	}
	return all
}

// Session returns the processes in the Unix session whose leader is or was the process pid. It is
// safe to call after the leader has exited, because the kernel does not reuse the leader's PID
// while the session has members.
func Session(pid int) []Process {
	if pid <= 1 { // in a container, processes started from outside are in session 0
		return nil
	}
	var out []Process
	for _, other := range listPIDs() {
		if session, err := unix.Getsid(other); err == nil && session != pid { // far cheaper than readStat
			continue
		}
		if s, ok := readStat(other); ok && !s.dead() && s.session == pid {
			out = append(out, s.process())
		}
	}
	return out
}

// LeadsSession reports whether a process is a session leader.
func LeadsSession(pid int) bool {
	s, ok := readStat(pid)
	return ok && s.session == pid
}

// Payloads returns the processes whose environment marks them as payloads of the given slot
// directories, and their descendants. A user's shell that has copied a payload's environment is
// excluded, because its parent is unrelated.
func Payloads(slots map[string]update.Slot) []Process {
	all, above := listAll(), ancestors()
	marked := map[int]Process{}
	for _, s := range all {
		if above[s.pid] || s.kernel {
			continue
		}
		if slot, main, ok := readMarkers(s.pid, slots); ok {
			p := s.process()
			p.Slot, p.Main = slot, main
			marked[s.pid] = p
		}
	}
	tree := map[int]Process{}
	for more := true; more; {
		more = false
		for _, s := range all {
			if _, known := tree[s.pid]; known || above[s.pid] {
				continue
			}
			p, own := marked[s.pid]
			parent, child := tree[s.parent]
			if child && !own {
				p = s.process()
				p.Slot, p.Main = parent.Slot, parent.Main
			}
			if child || own && (p.Main == s.pid || s.parent <= 1 || above[s.parent]) {
				tree[s.pid], more = p, true
			}
		}
	}
	return slices.Collect(maps.Values(tree))
}

// ancestors returns the PIDs of this process and its ancestors. When a daemon dies, its child
// processes may be reparented to one of them.
func ancestors() map[int]bool {
	out := map[int]bool{}
	for pid := os.Getpid(); pid > 0 && !out[pid]; {
		out[pid] = true
		s, ok := readStat(pid)
		if !ok {
			break
		}
		pid = s.parent
	}
	return out
}

// readMarkers reads two values from a process's environment: the slot that the process belongs to,
// and the PID of the payload's main process. If an older daemon started the payload, that PID is 0.
// Hooks and driver scripts are marked by other variables, and do not count as payloads.
func readMarkers(pid int, slots map[string]update.Slot) (slot update.Slot, main int, ok bool) {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	if err != nil {
		return slot, 0, false // the process belongs to another user or has exited
	}
	for kv := range strings.SplitSeq(string(data), "\x00") {
		name, value, _ := strings.Cut(kv, "=")
		switch name {
		case "STARLING_SLOT":
			slot, ok = slots[value]
		case PayloadPIDVar:
			if main, err = strconv.Atoi(value); err != nil {
				main = 0
			}
		case "STARLING_POINT", "STARLING_VERB":
			return slot, 0, false
		}
	}
	return slot, main, ok
}

// signal sends sig to p, but never to a process that has reused its PID.
func (p Process) signal(sig syscall.Signal) {
	h, err := os.FindProcess(p.PID) // opens a pidfd, which is safe against PID reuse
	if err != nil {
		return
	}
	defer h.Release()
	if p.Alive() {
		_ = h.Signal(sig) // it may have exited already
	}
}

// Wait returns nil when the process has exited, or ctx's error.
func (p Process) Wait(ctx context.Context) error {
	fd, err := unix.PidfdOpen(p.PID, unix.PIDFD_NONBLOCK)
	if err != nil {
		return p.poll(ctx)
	}
	f := os.NewFile(uintptr(fd), "pidfd")
	defer f.Close()
	if !p.Alive() {
		return nil // it has exited, and the pidfd may refer to a process that reused the PID
	}
	stop := context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	conn, err := f.SyscallConn()
	if err != nil {
		return p.poll(ctx)
	}
	err = conn.Read(func(fd uintptr) bool { // a pidfd becomes readable on exit (pidfd_open(2))
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return err == nil && n > 0
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return p.poll(ctx)
	}
	return nil
}

// cmdline returns the arguments of the process, or nil if it has exited.
func (p Process) cmdline() []string {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(p.PID) + "/cmdline")
	if err != nil {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(data), "\x00"), "\x00")
}

// inTreeOf reports whether p is the process root or one of its descendants.
func (p Process) inTreeOf(root Process) bool {
	for s, ok := readStat(p.PID); ok; s, ok = readStat(s.parent) {
		if s.pid == root.PID {
			return root.Alive()
		}
	}
	return false
}

// ignores reports whether the process has set sig to SIG_IGN.
func (p Process) ignores(sig syscall.Signal) bool {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(p.PID) + "/status") // empty if it has exited
	_, rest, _ := strings.Cut(string(status), "\nSigIgn:\t")
	hex, _, _ := strings.Cut(rest, "\n")
	mask, err := strconv.ParseUint(hex, 16, 64)
	return err == nil && mask&(1<<(sig-1)) != 0
}
