package install

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/databackup"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/internal/inspect/logtimes"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// DefaultGrace is how long a payload may take to stop before it is killed.
	DefaultGrace = 10 * time.Second
	// DefaultLogBytes is the size at which a payload's log is rotated. One rotated file of that
	// size is kept.
	DefaultLogBytes = 8 << 20
)

// DirSlotConfig configures a DirSlot driver.
type DirSlotConfig struct {
	// Root contains one directory per component.
	Root      string
	Component string
	// Run is the command, relative to the slot. It overrides the release's command.
	Run []string
	// Contents selects the kinds of releases that the driver accepts.
	Contents Contents
	// Data is $STARLING_DATA, for state that persists across releases. Cache is $STARLING_CACHE,
	// for files that the payload can recreate. They default to "data" and "cache" in the
	// component's directory, and are created if missing.
	Data, Cache string
	// RestoreData backs up Data before another release runs, and restores it in a rollback. An old
	// release often cannot read a database that a newer release has migrated. If it is false, the
	// settings decide.
	RestoreData bool
	// Log is the file that receives the payload's output. It defaults to "log" in the component's
	// directory. LogBytes limits its size unless the settings do; zero means DefaultLogBytes.
	Log      string
	LogBytes int64
	// Grace is the time from the stop signal to SIGKILL; zero means that of the settings, or else
	// DefaultGrace.
	Grace time.Duration
	// Engine runs container releases: "podman", "docker", or the path of such a program. Empty
	// selects an installed one. ContainerOptions are added to its "run" command.
	Engine           string
	ContainerOptions []string
	// Launcher starts the payload and the engine's commands.
	Launcher Launcher
	// Service holds extra properties for a payload that runs as a systemd service, such as "Nice":
	// "-5".
	Service map[string]string
	// Settings are the robot's settings, which restrict those of each release. The driver does not
	// run their probes.
	Settings manifest.Settings
	// Env is added to the payload's environment.
	Env []string
	// Logger receives the driver's log; nil discards it.
	Logger *slog.Logger
}

// DirSlot is the driver that keeps two slots and starts the payload (the release's program) itself,
// in a separate Unix session. It records the payload's PID and start time. After a restart, a new
// DirSlot for the same directory uses them to adopt that process, and never mistakes a process that
// has reused the PID for it. Under systemd, the unit of the calling program needs KillMode=process.
type DirSlot struct {
	slots
	cfg     DirSlotConfig
	log     *slog.Logger
	exited  chan Exit     // unbuffered, so that watch can withdraw the exit of a payload that was stopped meanwhile
	turns   chan Turn     // also unbuffered
	toWatch chan *process // from Start and Find to Run; holds only the latest value

	began      startTime
	backups    *databackup.Backups
	containers *container.Runtime
	service    unit.Service // runs the payload if systemd is the launcher

	logTimes *logtimes.Recorder // used only by trim
	logLimit atomic.Int64       // the log limit from the payload's settings, in bytes; 0 if unset

	mu      sync.Mutex
	current *process // guarded by mu: the payload, or nil
}

// NewDirSlot validates cfg and creates the component's directories.
func NewDirSlot(cfg DirSlotConfig) (*DirSlot, error) {
	s, err := newSlots(cfg.Root, cfg.Component)
	if err != nil {
		return nil, err
	}
	cfg.Data = cmp.Or(cfg.Data, filepath.Join(s.dir, "data"))
	cfg.Cache = cmp.Or(cfg.Cache, filepath.Join(s.dir, "cache"))
	cfg.Log = cmp.Or(cfg.Log, filepath.Join(s.dir, "log"))
	if cfg.LogBytes <= 0 {
		cfg.LogBytes = DefaultLogBytes
	}
	cfg.Settings.Grace = cmp.Or(max(cfg.Grace, 0), cfg.Settings.Grace)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	d := &DirSlot{
		slots: s, cfg: cfg, log: cfg.Logger.With("component", cfg.Component),
		exited: make(chan Exit), turns: make(chan Turn), toWatch: make(chan *process, 1),
		logTimes: logtimes.NewRecorder(cfg.Log),
	}
	d.config = openConfigStore(s.component, s.dir, cfg.Settings.Env, cfg.Launcher, d.log)
	name := "starling-" + command.InstanceName(s.component, s.dir)
	d.service = unit.Service{Name: name + ".service", Enabled: command.UsesSystemd(cfg.Launcher.impl)}
	d.containers = &container.Runtime{
		Dir: s.dir, Name: name, Engine: cfg.Engine, Options: cfg.ContainerOptions, Mounts: []string{cfg.Data, cfg.Cache},
		Grace: d.grace, Launcher: cfg.Launcher.impl, Log: d.log, LogFile: cfg.Log, AppendLog: d.appendToLog,
		Describe: d.slotSpec, CurrentSlot: func() update.Slot { return d.links(d.log).Link }, Stopping: d.Stopping,
	}
	d.backups = d.newBackups()
	for _, dir := range []string{cfg.Cache, cfg.Data} {
		if err := durable.MkdirAll(dir, 0o755); err != nil { // on a full or read-only disk, the installed release may still run
			cfg.Logger.Warn("cannot create the program's directory", "component", cfg.Component, "err", err)
		}
	}
	return d, nil
}

// Folders returns $STARLING_DATA and $STARLING_CACHE.
func (d *DirSlot) Folders() (data, cache string) { return d.cfg.Data, d.cfg.Cache }

// Exited reports payloads that exit on their own.
func (d *DirSlot) Exited() <-chan Exit { return d.exited }

// Output returns the path of the payload's log, or the command that shows its output.
func (d *DirSlot) Output() string {
	if l := d.Logs()[0]; l.Container != "" {
		return filepath.Base(l.Program) + " logs " + l.Container
	}
	return d.cfg.Log
}

// payload returns the current payload, or nil.
func (d *DirSlot) payload() *process {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current
}

// Find reads the slot links and adopts a running payload. If the process that the pid file names is
// still alive, Find adopts that process. Otherwise it searches the environments of all processes.
// If it finds more than one payload, it terminates the extra payloads.
func (d *DirSlot) Find(ctx context.Context) (Found, error) {
	f := d.links(d.log)
	d.hideComposeFiles()
	p, err := d.readPid()
	if err != nil {
		d.log.Warn("cannot read the PID file; searching all processes for the program", "err", err)
	}
	if p == nil || !p.Alive() {
		p = d.findByEnvironment(f)
	}
	if p == nil {
		p = d.findContainer(ctx, f.Link)
	}
	d.findBackups(ctx, p)
	if p == nil {
		if d.Stopping(ctx) {
			f.Stopped = d.stopReason()
		} else if f.Linked && d.hasNoProgram(f.Link) {
			f.Running, f.Slot = true, f.Link
		}
		return f, nil
	}
	if s, err := settingsIn(d.SlotDir(p.Slot), d.cfg.Settings); err == nil { // otherwise a probe reports the error
		d.logLimit.Store(s.Limits.LogBytes)
	}
	d.setCurrent(p)
	f.Running, f.Slot = true, p.Slot
	d.log.Info("payload adopted", "pid", p.PID, "slot", p.Slot)
	others := func(*process) []proc.Process {
		return slices.DeleteFunc(proc.Payloads(d.slotDirs()), func(x proc.Process) bool { return x.Main == 0 || x.Main == p.PID })
	}
	if second := others(p); len(second) > 0 {
		d.log.Warn("stopping a second instance of the program", "processes", proc.Names(second))
		if err := d.terminate(ctx, nil, d.grace(p.Slot), others); err != nil {
			return f, fmt.Errorf("stop a duplicate of the program: %w", err)
		}
	}
	return f, nil
}

// findByEnvironment searches the environments of running processes for a payload that the pid file
// does not name, and rewrites the pid file. If it finds several payloads, it prefers the payload of
// the current slot.
func (d *DirSlot) findByEnvironment(f Found) *process {
	var found *proc.Process
	for _, x := range proc.Payloads(d.slotDirs()) {
		if x.Main != x.PID && (x.Main != 0 || !proc.LeadsSession(x.PID)) {
			continue
		}
		if found == nil || f.Linked && x.Slot == f.Link && found.Slot != f.Link {
			found = &x
		}
	}
	if found == nil {
		return nil
	}
	p := newProcess(found.PID, found.Started, found.Slot, nil)
	if d.service.Contains(found.PID) {
		p.unit = d.service.Name
	}
	if err := d.writePid(p); err != nil {
		d.log.Warn("cannot write the PID file", "err", err)
	}
	return p
}

// setCurrent makes p the current payload and hands it to the Run goroutine for monitoring.
func (d *DirSlot) setCurrent(p *process) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.current = p
	sendLatest(d.toWatch, p)
}

// sendLatest sends v on a channel of capacity 1 without blocking. It replaces an unread value.
func sendLatest[T any](c chan T, v T) {
	for {
		select {
		case c <- v:
			return
		default:
		}
		select {
		case <-c:
		default:
		}
	}
}

// Install checks that this robot can apply the release's settings, loads container images and
// prepares Python's bytecode cache. The files in the slot need no further installation.
func (d *DirSlot) Install(ctx context.Context, p Payload) error {
	ctx = d.config.redacting(ctx, p)
	if err := cmp.Or(d.unmarkEmpty(p.Slot), d.slots.Install(ctx, p)); err != nil {
		return err
	}
	l, err := d.resolve(p)
	if err != nil {
		return err
	}
	if err := cmp.Or(d.checkHost(l), d.config.checkRelease(ctx, l.dir, p)); err != nil {
		return err
	}
	d.hideComposeFiles()
	if err := d.recordInstalled(ctx, p); err != nil {
		return fmt.Errorf("install slot %s: %w", p.Slot, err)
	}
	if l.settings.NoProgram {
		return nil
	}
	l.config = d.config.Plan(l.config, d.settingsReader(l))
	err = d.containers.Install(ctx, d.containerSpec(l), p.Rollback)
	d.containers.PruneImages(ctx, p.Slot) // also here, because a series of failing releases never reaches Commit
	if err != nil {
		return err
	}
	if err := pythonCache(d.cfg.Cache).prepare(ctx, p, d.SlotDir(p.Slot)); err != nil {
		d.log.Warn(noPythonCache, "slot", p.Slot, "err", err)
	}
	return ctx.Err()
}

// Run monitors each payload until it exits, and rotates the log.
func (d *DirSlot) Run(ctx context.Context) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { d.trim(ctx) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case p := <-d.toWatch:
			tasks.Go(func() { d.watch(ctx, p) })
		}
	}
}

// watch waits for p to exit and reports it, unless the driver has stopped p.
func (d *DirSlot) watch(ctx context.Context, p *process) {
	if p.Wait(ctx) != nil {
		return // ctx was cancelled; the payload keeps running
	}
	p.snapshotSession()
	if p.container != "" && p.isDropped() {
		return
	}
	if p.container != "" {
		d.reportExit(ctx, p, d.containers.Exit(d.config.redacting(ctx, Payload{}), p.Slot, p.container))
		return
	}
	e := p.exit()
	if p.unit != "" {
		s := unit.AwaitSettled(ctx, p.unit, p.PID, p.isDropped)
		if d.handleManualAction(ctx, p, s) {
			return
		}
		if s.HasExit() {
			e = s.Exit()
			e.Slot = p.Slot
		}
	}
	if left := d.processTree(p); len(left) > 0 && !p.isDropped() { // otherwise Stop signals them
		e.Left = proc.Names(left)
		d.log.Warn("stopping the program's remaining child processes", "processes", e.Left)
		if err := d.terminate(ctx, p, d.grace(p.Slot), d.processTree); err != nil {
			d.log.Error("the program's child processes are still running", "err", err)
		}
	}
	e.Why = cmp.Or(e.Why, outcome.Diagnose(e.Code, e.Left, p.program))
	var err error
	if e.Said, err = outcome.SummarizeLog(d.cfg.Log, p.logAt, d.SlotDir(p.Slot), d.config.Redactor(d.config.running())); err != nil {
		d.log.Warn("cannot read the program's log", "err", err)
	}
	if container.ComposeFile(d.SlotDir(p.Slot)) != "" && e.Code == 0 { // the tool exits with 0 even if services have failed
		e.Reason, e.Why = "all services have exited", ""
	}
	e.Log = d.cfg.Log
	d.reportExit(ctx, p, e)
}

// reportExit sends e on the Exited channel, unless the driver has stopped p.
func (d *DirSlot) reportExit(ctx context.Context, p *process, e Exit) {
	if p.isDropped() {
		return
	}
	d.log.Warn("payload ended", "pid", p.PID, "slot", p.Slot, "err", e.Reason, "said", e.Said)
	select {
	case d.exited <- e:
	case <-p.dropped:
	case <-ctx.Done():
	}
}

var _ Driver = (*DirSlot)(nil)
var _ Driver = (*Script)(nil)
var _ Driver = (*Unit)(nil)

// pidPath returns the path of the payload's pid file.
func (s *slots) pidPath() string { return filepath.Join(s.dir, "pid") }
