//go:build !linux

package proc

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/node/update"
)

// FindsByEnvironment reports whether Payloads works on this system, so that a pid file is optional.
const FindsByEnvironment = false

func LeadsSession(int) bool { return false }

// Leftovers returns nothing, because this system has no /proc.
func Leftovers(time.Time, []string, string, int) []Process { return nil }

// Payloads returns nothing. On this system, only the pid file identifies a payload.
func Payloads(map[string]update.Slot) []Process { return nil }

// Lookup returns the start time of the process with the given PID, and whether it is running.
func Lookup(pid int) (started string, running bool) {
	out, err := exec.Command("ps", "-o", "stat=,lstart=", "-p", strconv.Itoa(pid)).Output()
	state, start, ok := strings.Cut(strings.TrimSpace(string(out)), " ")
	if err != nil || !ok {
		return "", false
	}
	return strings.Join(strings.Fields(start), " "), !strings.HasPrefix(state, "Z")
}

// Session returns the processes in the process group that pid leads.
func Session(pid int) []Process {
	out, err := exec.Command("ps", "-A", "-o", "pid=,pgid=,stat=").Output()
	if err != nil {
		return nil
	}
	var all []Process
	for line := range strings.Lines(string(out)) {
		f := strings.Fields(line)
		if len(f) != 3 || f[1] != strconv.Itoa(pid) || strings.HasPrefix(f[2], "Z") {
			continue
		}
		if n, err := strconv.Atoi(f[0]); err == nil {
			if started, running := Lookup(n); running {
				all = append(all, Process{PID: n, Started: started, Name: "process"})
			}
		}
	}
	return all
}

// signal sends sig to p, unless another process has reused its PID.
func (p Process) signal(sig syscall.Signal) {
	if p.Alive() {
		_ = syscall.Kill(p.PID, sig) // it may have exited already
	}
}

// Wait returns nil when the process has exited, or ctx's error.
func (p Process) Wait(ctx context.Context) error { return p.poll(ctx) }

// cmdline returns the arguments of the process, or nil if it has exited.
func (p Process) cmdline() []string {
	out, _ := exec.Command("ps", "-o", "args=", "-p", strconv.Itoa(p.PID)).Output()
	return strings.Fields(string(out))
}

// inTreeOf reports whether p is the process root. Descendants are not recognized on this system.
func (p Process) inTreeOf(root Process) bool { return p.PID == root.PID }

func (Process) ignores(syscall.Signal) bool { return false }
