package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// maxPidFile bounds the pid file, in bytes.
const maxPidFile = 4 << 10

// gateScript is what a payload's process runs first: it waits for a line on stdin, and
// becomes the payload when it has come. So the pid file names the process before
// the payload runs, and a supervisor that dies in between leaves none.
const gateScript = `read -r go && export ` + proc.PayloadPIDVar + `=$$ && exec "$@" </dev/null`

// A process is a payload: a child of ours, or one that was adopted.
type process struct {
	proc.Process
	cmd     *exec.Cmd // nil if adopted
	logAt   int64     // size of the log when it was started
	program string    // what was started; empty if adopted
	// container is the name of the container whose first process it is; empty if it is none.
	container string
	// unit is the systemd service whose main process it is, and invocation which run of it; empty if it is none.
	unit, invocation string

	left atomic.Pointer[[]proc.Process] // what ran in its session when it had ended; nil before

	reapOnce sync.Once // cmd.Wait, once the process has ended
	waitErr  error     // set by reap

	dropOnce sync.Once
	dropped  chan struct{} // closes when the process is stopped on purpose
}

func newProcess(pid int, started string, slot update.Slot, cmd *exec.Cmd) *process {
	return &process{Process: proc.Process{PID: pid, Started: started, Slot: slot}, cmd: cmd, dropped: make(chan struct{})}
}

// drop says that the end of p is nobody's news.
func (p *process) drop() { p.dropOnce.Do(func() { close(p.dropped) }) }

func (p *process) isDropped() bool {
	select {
	case <-p.dropped:
		return true
	default:
		return false
	}
}

// remember notes who is left in p's session; call it after wait, and before exit: who is there
// keeps the number from being given away.
func (p *process) snapshotSession() {
	all := proc.Session(p.PID)
	p.left.Store(&all)
}

// exit says how p ended; call it after wait.
func (p *process) exit() Exit {
	e := Exit{Slot: p.Slot, Code: -1, Reason: "gone"}
	if p.cmd == nil {
		return e
	}
	p.reap()
	if st := p.cmd.ProcessState; st != nil {
		e.Code, e.Reason = st.ExitCode(), st.String()
	} else if p.waitErr != nil {
		e.Reason = p.waitErr.Error()
	}
	return e
}

// collect takes the ended child off the kernel's hands.
func (p *process) reap() {
	if p.cmd != nil {
		p.reapOnce.Do(func() { p.waitErr = p.cmd.Wait() })
	}
}

// spawn starts the payload behind its gate, writes the pid file, opens the gate.
func (d *DirSlot) spawn(l *launch) (*process, error) {
	if s := l.settings; len(unit.LimitProperties(s.Limits)) > 0 || s.Devices != nil || s.Confines() && l.as.Credential() == nil {
		d.log.Warn("the program is less confined than its settings say: limits and devices need systemd, another user needs root")
	}
	out, logAt, err := d.openLog()
	if err != nil {
		return nil, err
	}
	defer out.Close()
	// No context: a payload outlives whoever started it.
	cmd := exec.Command("/bin/sh", append([]string{"-c", gateScript, "payload"}, l.argv...)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = l.dir, d.environ(l), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: l.as.Credential()}
	gate, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	started, running := proc.Lookup(cmd.Process.Pid)
	p := newProcess(cmd.Process.Pid, started, l.Slot, cmd)
	p.logAt, p.program = logAt, l.argv[0]
	if !running {
		err = errors.New("it ended before it began")
	} else if err = d.writePid(p); err != nil && proc.FindsByEnvironment { // a hint: its environment names it as well
		d.log.Warn("pid file not written; the payload runs, and is found without it", "err", err)
		err = nil
	}
	if err == nil {
		_, err = io.WriteString(gate, "go\n")
	}
	err = errors.Join(err, gate.Close())
	if err != nil {
		p.drop()
		return nil, errors.Join(err, d.terminate(context.Background(), p, 0, d.processTree)) // bounded by killWait
	}
	return p, nil
}

// pidFile is the JSON form of a process.
type pidFile struct {
	Pid     int    `json:"pid"`
	Started string `json:"started"`
	Slot    string `json:"slot"`
	LogAt   int64  `json:"log_at"` // size of the log when it was started
	// As in process.
	Container  string `json:"container,omitempty"`
	Unit       string `json:"unit,omitempty"`
	Invocation string `json:"invocation,omitempty"`
}

func (d *DirSlot) writePid(p *process) error {
	data, err := json.Marshal(pidFile{Pid: p.PID, Started: p.Started, Slot: p.Slot.String(), LogAt: p.logAt, Container: p.container, Unit: p.unit, Invocation: p.invocation})
	if err != nil {
		return err
	}
	tmp := d.pidPath() + ".tmp"
	if err := os.WriteFile(tmp, append(data, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(tmp, d.pidPath()) // not synced: after a loss of power it names nobody
}

// notePid writes down a payload that systemd or the engine knows as well, unless it has ended.
func (d *DirSlot) recordPid(p *process) {
	if !p.Alive() {
		return
	}
	if err := d.writePid(p); err != nil {
		d.log.Warn("pid file not written; the payload runs, and is found without it", "err", err)
	}
}

// readPid is the process that the pid file names, or nil if there is none.
func (d *DirSlot) readPid() (*process, error) {
	in, err := os.Open(d.pidPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer in.Close()
	var f pidFile
	if err := json.NewDecoder(io.LimitReader(in, maxPidFile)).Decode(&f); err != nil {
		return nil, fmt.Errorf("%s: %w", d.pidPath(), err)
	}
	slot, err := update.ParseSlot(f.Slot)
	if err != nil || f.Pid <= 1 || f.Started == "" {
		return nil, fmt.Errorf("%s names no process", d.pidPath())
	}
	p := newProcess(f.Pid, f.Started, slot, nil)
	p.logAt, p.container, p.unit, p.invocation = max(f.LogAt, 0), f.Container, f.Unit, f.Invocation
	return p, nil
}
