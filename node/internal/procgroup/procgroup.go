// Package procgroup ends the process group of a command: a hook, a probe, a driver's script.
package procgroup

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"syscall"
	"time"
)

const (
	// endWithin bounds the wait for a process that hangs in the kernel, on a dead disk for one.
	exitTimeout  = 2 * time.Second
	pollInterval = 2 * time.Millisecond
)

// Kill sends SIGKILL to the group that pid leads or led. It returns os.ErrProcessDone if there is none.
func Kill(pid int) error {
	if pid <= 1 { // the kernel would take these for the caller's own group, or for everybody
		return os.ErrProcessDone
	}
	err := syscall.Kill(-pid, syscall.SIGKILL)
	if errors.Is(err, syscall.ESRCH) {
		return os.ErrProcessDone
	}
	return err
}

// End kills the group and waits until it has ended. A killed process keeps its locks, ports and files
// until the kernel has taken it apart, and the next command would find them taken.
func End(pid int) {
	if Kill(pid) != nil { // nothing is left, or nothing that we may kill
		return
	}
	for limit := time.Now().Add(exitTimeout); groupAlive(pid) && time.Now().Before(limit); {
		time.Sleep(pollInterval)
	}
}

// lives says whether the group has a member that is more than an entry in the process table. In a container,
// such entries may stay for ever.
func groupAlive(group int) bool {
	if syscall.Kill(-group, 0) != nil {
		return false
	}
	all, err := os.ReadDir("/proc")
	if err != nil {
		return true
	}
	for _, e := range all {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		stat, err := os.ReadFile("/proc/" + e.Name() + "/stat")
		if err != nil { // gone
			continue
		}
		// After the name come state, parent and group; the 18th is the number of threads (proc_pid_stat(5)).
		f := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(f) >= 18 && string(f[2]) == strconv.Itoa(group) && (f[0][0] != 'Z' || string(f[17]) != "1") {
			return true
		}
	}
	return false
}
