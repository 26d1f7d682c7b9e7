package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/filetime"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

// maxPidFile is the size limit of the pid file, in bytes.
const maxPidFile = 4 << 10

// gateScript waits for a line on stdin and then executes the payload. This lets the supervisor
// write the pid file before the payload runs. If the supervisor dies in between, no payload starts.
const gateScript = `read -r STARLING_GO && export ` + proc.PayloadPIDVar + `=$$ && exec "$@" </dev/null`

// A process is the main process of a payload, which this driver has started or adopted.
type process struct {
	proc.Process
	cmd     *exec.Cmd // nil if adopted
	logAt   int64     // size of the log when the payload started
	program string    // path of the executable; empty if adopted
	// container is the container's name, if this is a container's init process.
	container string
	// unit and invocation identify the systemd service and its run, if this is a service's main
	// process.
	unit, invocation string

	left atomic.Pointer[[]proc.Process] // the session's members when the process exited; nil before

	reapOnce sync.Once // guards the call of cmd.Wait
	waitErr  error     // set by reap

	dropOnce sync.Once
	dropped  chan struct{} // closed when the driver stops the process
}

func newProcess(pid int, started string, slot update.Slot, cmd *exec.Cmd) *process {
	return &process{Process: proc.Process{PID: pid, Started: started, Slot: slot}, cmd: cmd, dropped: make(chan struct{})}
}

// drop marks p's exit as intended, so that it is not reported.
func (p *process) drop() { p.dropOnce.Do(func() { close(p.dropped) }) }

func (p *process) isDropped() bool {
	return async.IsClosed(p.dropped)
}

// snapshotSession records the processes that remain in p's Unix session. Call it after p.Wait and
// before p.exit, which reaps p. Once p is reaped, its PID, which is also the session ID, may be
// reused.
func (p *process) snapshotSession() {
	all := proc.Session(p.PID)
	p.left.Store(&all)
}

// exit describes how p exited. Call it after Wait.
func (p *process) exit() Exit {
	e := Exit{Slot: p.Slot, Code: -1, Reason: outcome.UnknownStatus}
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

// reap collects the exit status of a child process.
func (p *process) reap() {
	if p.cmd != nil {
		p.reapOnce.Do(func() { p.waitErr = p.cmd.Wait() })
	}
}

// spawn starts the payload as a child process. The process first runs gateScript, which blocks
// until spawn has written the pid file, and then executes the payload.
func (d *DirSlot) spawn(l *launch) (*process, error) {
	if s := l.settings; len(unit.LimitProperties(s.Limits)) > 0 || s.Devices != nil || s.Confines() && l.as.Credential() == nil {
		d.log.Warn("some sandbox settings are not applied: limits and devices require systemd, and a different user requires root")
	}
	out, logAt, err := d.openLog()
	if err != nil {
		return nil, err
	}
	defer out.Close()
	catchIgnoredSignals()
	// There is no context, because the payload outlives this process.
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
		err = errors.New("the process exited immediately")
	} else if err = d.writePid(p); err != nil && proc.FindsByEnvironment { // the payload can also be found by its environment
		d.log.Warn("cannot write the PID file; the program is running and can be found without it", "err", err)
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
	LogAt   int64  `json:"log_at"` // size of the log when the payload started
	// See the fields of process.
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
	return os.Rename(tmp, d.pidPath()) // no fsync: the file is stale after a power cut anyway
}

// recordPid writes the pid file if p is still running. A failure is only logged, because systemd or
// the engine also tracks p.
func (d *DirSlot) recordPid(p *process) {
	if !p.Alive() {
		return
	}
	if err := d.writePid(p); err != nil {
		d.log.Warn("cannot write the PID file; the program is running and can be found without it", "err", err)
	}
}

// readPid returns the process in the pid file, or nil if there is no file. A power cut can leave the
// file empty, which means the same.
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
	if err := json.NewDecoder(io.LimitReader(in, maxPidFile)).Decode(&f); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", d.pidPath(), err)
	}
	slot, err := update.ParseSlot(f.Slot)
	if err != nil || f.Pid <= 1 || f.Started == "" {
		return nil, fmt.Errorf("%s is not a valid pid file", d.pidPath())
	}
	p := newProcess(f.Pid, f.Started, slot, nil)
	p.logAt, p.container, p.unit, p.invocation = max(f.LogAt, 0), f.Container, f.Unit, f.Invocation
	return p, nil
}

// The pid file is only a hint. A payload and its descendants are identified by their session, their
// environment and their parent processes. No other process is signalled, and no descendant outlives
// the payload.

// allProcesses returns the processes of all of this component's payloads, including p, which may be
// nil.
func (d *DirSlot) allProcesses(p *process) []proc.Process {
	return proc.Union(proc.Payloads(d.slotDirs()), p.sessionMembers())
}

// processTree returns the running processes that belong to p.
func (d *DirSlot) processTree(p *process) []proc.Process {
	if p.PID <= 1 { // not a valid payload PID
		return nil
	}
	return proc.Union(slices.DeleteFunc(proc.Payloads(d.slotDirs()), func(x proc.Process) bool { return x.Main != p.PID }), p.sessionMembers())
}

// sessionMembers returns the processes in p's Unix session. Once p has left the process table, its
// session ID may be reused. From then on, the result includes only processes that snapshotSession
// has recorded.
func (p *process) sessionMembers() []proc.Process {
	if p == nil || p.PID <= 1 { // not a valid payload PID
		return nil
	}
	if started, _ := proc.Lookup(p.PID); started == p.Started {
		return proc.Session(p.PID)
	}
	left := p.left.Load()
	if left == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*left), func(x proc.Process) bool { return !x.Alive() })
}

// terminate stops the processes that list(p) returns, and then reaps p. p may be nil.
func (d *DirSlot) terminate(ctx context.Context, p *process, grace time.Duration, list func(*process) []proc.Process) error {
	err := proc.Terminate(ctx, d.stopSignal(p), grace, func() []proc.Process { return list(p) })
	if err == nil && p != nil {
		p.reap()
	}
	return err
}

// A starter is a driver that starts programs. Its probes must not be satisfied by the files and
// processes of an earlier run.
type starter interface {
	lastStart(ctx context.Context) payloadStart
}

// A startTime records when this process last started the payload.
type startTime struct{ at atomic.Pointer[time.Time] }

func (t *startTime) mark()  { t.at.Store(new(time.Now())) }
func (t *startTime) clear() { t.at.Store(nil) }

// get returns the zero time if the payload was adopted.
func (t *startTime) get() time.Time {
	if at := t.at.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// describeStart returns the start of the current payload. unit and root are as in proc.Leftovers.
//
// If a payload on trial was adopted, the time of the switch to its slot applies. An adopted payload
// that is committed has no start, because the clock may have been stepped since it wrote its files.
func (s *slots) describeStart(at time.Time, unit string, root int) payloadStart {
	current, _ := s.read(linkCurrent)
	if committed, ok := s.read(linkCommitted); at.IsZero() && ok && committed != current {
		if link, err := os.Lstat(filepath.Join(s.dir, linkCurrent)); err == nil && filetime.Modified(link).Before(time.Now()) {
			at = filetime.Modified(link)
		}
	}
	if at.IsZero() {
		return payloadStart{}
	}
	dirs := slices.Collect(maps.Keys(s.slotDirs()))
	return payloadStart{At: at, Slots: dirs, Leftovers: proc.Leftovers(at, dirs, unit, root)}
}

// slotDirs maps each slot's directory, as it appears in a payload's environment, to the slot.
func (s *slots) slotDirs() map[string]update.Slot {
	out := map[string]update.Slot{}
	for _, slot := range []update.Slot{update.A, update.B} {
		if dir, err := filepath.EvalSymlinks(s.SlotDir(slot)); err == nil {
			out[dir] = slot
		}
	}
	return out
}

func (d *DirSlot) lastStart(ctx context.Context) payloadStart {
	previous := 0 // the container that keeps running during a blue-green switch
	if p := d.payload(); p != nil && p.container != "" {
		previous = max(d.containers.PID(ctx, p.Slot.Other()), 0)
	}
	return d.describeStart(d.began.get(), "", previous)
}

func (d *Unit) lastStart(context.Context) payloadStart {
	return d.describeStart(d.began.get(), strings.TrimSuffix(d.cfg.Unit, ".service")+".service", 0)
}

func (d *Data) lastStart(context.Context) payloadStart {
	return payloadStart{At: d.cfg.Started, Slots: slices.Collect(maps.Keys(d.slotDirs()))}
}

func (d *Script) lastStart(context.Context) payloadStart {
	start := payloadStart{At: d.began.get()}
	for _, slot := range []update.Slot{update.A, update.B} {
		if dir, err := filepath.EvalSymlinks(d.SlotDir(slot)); err == nil {
			start.Slots = append(start.Slots, dir)
		}
	}
	return start
}
