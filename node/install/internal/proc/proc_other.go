//go:build !linux

package proc

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/node/update"
)

// marksTell says that payloads finds a payload whose pid file is lost.
const FindsByEnvironment = false

func LeadsSession(int) bool { return false }

// payloads lists nothing: only the pid file tells here.
func Payloads(map[string]update.Slot) []Process { return nil }

// lookAt names the process that has this number, and says whether it runs.
func Lookup(pid int) (started string, running bool) {
	out, err := exec.Command("ps", "-o", "stat=,lstart=", "-p", strconv.Itoa(pid)).Output()
	state, start, ok := strings.Cut(strings.TrimSpace(string(out)), " ")
	if err != nil || !ok {
		return "", false
	}
	return strings.Join(strings.Fields(start), " "), !strings.HasPrefix(state, "Z")
}

// session lists what runs in the group that pid leads.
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

// signal sends sig to p, unless somebody else has its number by now.
func (p Process) signal(sig syscall.Signal) {
	if p.Alive() {
		_ = syscall.Kill(p.PID, sig) // gone already is as good
	}
}

// wait returns nil when the process has ended, or ctx's error.
func (p Process) Wait(ctx context.Context) error { return p.poll(ctx) }
