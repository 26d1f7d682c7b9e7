// Package procgroup kills the process group of a command, such as a hook, a probe or a driver
// script.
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
	// exitTimeout limits the wait for a process that hangs in the kernel, for example on a dead
	// disk.
	exitTimeout  = 2 * time.Second
	pollInterval = 2 * time.Millisecond
)

// Kill sends SIGKILL to the process group whose leader is or was pid. If the group does not exist,
// Kill returns os.ErrProcessDone.
func Kill(pid int) error {
	if pid <= 1 { // kill(2) would treat these as the caller's own group, or as all processes
		return os.ErrProcessDone
	}
	err := syscall.Kill(-pid, syscall.SIGKILL)
	if errors.Is(err, syscall.ESRCH) {
		return os.ErrProcessDone
	}
	return err
}

// End kills the process group and waits until its processes have exited. The wait is needed because
// a killed process holds its locks, ports and files until the kernel has cleaned up, and the next
// command may need them.
func End(pid int) {
	if Kill(pid) != nil { // the group is empty, or may not be signalled
		return
	}
	for limit := time.Now().Add(exitTimeout); groupAlive(pid) && time.Now().Before(limit); {
		time.Sleep(pollInterval)
	}
}

// groupAlive reports whether the process group contains a process that is not a zombie. Zombies are
// ignored because in a container they may never be reaped.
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
		if err != nil { // the process has exited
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
