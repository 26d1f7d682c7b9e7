package install

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/container"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/install/internal/unit"
	"github.com/starling-swarm/starling/node/update"
)

const (
	// DefaultGrace is how long a payload has to stop before it is killed.
	DefaultGrace = 10 * time.Second
	// DefaultLogBytes bounds a payload's log; as much again is kept of what was before.
	DefaultLogBytes = 8 << 20
)

// DirSlotConfig says where a component lives and how its payload runs.
type DirSlotConfig struct {
	// Root holds a folder for each component.
	Root      string
	Component string
	// Run is the command, relative to the slot; it overrides what the release says.
	Run []string
	// Data is $STARLING_DATA, for what the payload keeps over releases; Cache is
	// $STARLING_CACHE, for what it can derive again. Empty is data and cache in the
	// component's folder. Both are made.
	Data, Cache string
	// RestoreData has Data copied before another release runs, and put back on the way back: an
	// old release seldom reads what a new one has made of its database.
	RestoreData bool
	// Log is the file that the payload's output is appended to; empty is log in the
	// component's folder. LogBytes bounds it where no settings do; zero means DefaultLogBytes.
	Log      string
	LogBytes int64
	// Grace is from SIGTERM to SIGKILL; zero means DefaultGrace.
	Grace time.Duration
	// Engine runs releases that are containers: "podman", "docker", or the path of such a program. Empty
	// is the first of them that is here. ContainerOptions are added to its command run.
	Engine           string
	ContainerOptions []string
	// Launcher starts the payload, and the engine's commands.
	Launcher Launcher
	// Service are properties beside ours, where the payload is a service of systemd's: "Nice": "-5".
	Service map[string]string
	// Settings are the robot's own, which narrow those of each release. Their probes are not asked.
	Settings manifest.Settings
	// Env is added to the payload's environment.
	Env []string
	// Logger hears what the supervisor does; nil discards.
	Logger *slog.Logger
}

// DirSlot keeps two directories and a link, and runs the payload as a process in a
// session of its own. It writes down the process's id and start time, so that the
// next DirSlot for the same folder adopts just that process and no other that got
// its number. Under systemd, the unit of this program needs KillMode=process.
type DirSlot struct {
	slots
	cfg     DirSlotConfig
	log     *slog.Logger
	exited  chan Exit     // sent by watch, unbuffered: a payload that was stopped meanwhile is not told
	turns   chan Turn     // likewise
	toWatch chan *process // sent by Start and Find, read by Run; one deep, newest replaces older

	containers *container.Runtime
	service    unit.Service // runs the payload if systemd is the launcher

	logLimit atomic.Int64 // what the payload's settings say, in bytes; 0 is nothing

	mu      sync.Mutex
	current *process // guarded by mu: the payload, or nil
}

// NewDirSlot checks cfg and makes the component's folders.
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
	if cfg.Grace <= 0 {
		cfg.Grace = DefaultGrace
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	d := &DirSlot{
		slots: s, cfg: cfg, log: cfg.Logger.With("component", cfg.Component),
		exited: make(chan Exit), turns: make(chan Turn), toWatch: make(chan *process, 1),
	}
	name := "starling-" + command.InstanceName(s.component, s.dir)
	d.service = unit.Service{Name: name + ".service", Enabled: command.UsesSystemd(cfg.Launcher)}
	d.containers = &container.Runtime{
		Dir: s.dir, Name: name, Engine: cfg.Engine, Options: cfg.ContainerOptions, Mounts: []string{cfg.Data, cfg.Cache},
		Grace: cfg.Grace, Launcher: cfg.Launcher, Log: d.log, LogFile: cfg.Log, AppendLog: d.appendToLog,
		Describe: d.slotSpec, CurrentSlot: func() update.Slot { return d.links(d.log).Link }, Stopping: d.Stopping,
	}
	folders := []string{cfg.Cache, cfg.Data}
	if fsutil.Missing(cfg.Data) && !(fsutil.Missing(d.dataOf(update.A)) && fsutil.Missing(d.dataOf(update.B))) {
		folders = folders[:1] // Start gives it back
	}
	for _, dir := range folders {
		if err := os.MkdirAll(dir, 0o755); err != nil { // a full disk, or one that is read-only: what is installed may do without
			cfg.Logger.Warn("no folder for the payload", "component", cfg.Component, "err", err)
		}
	}
	return d, nil
}

// Folders are $STARLING_DATA and $STARLING_CACHE.
func (d *DirSlot) Folders() (data, cache string) { return d.cfg.Data, d.cfg.Cache }

// Exited tells of payloads that ended by themselves.
func (d *DirSlot) Exited() <-chan Exit { return d.exited }

// Output is the file that the program's output goes to, or the command that shows it.
func (d *DirSlot) Output() string {
	if p := d.payload(); p != nil && p.container != "" {
		if engine, err := d.containers.EnginePath(); err == nil {
			return filepath.Base(engine) + " logs " + p.container
		}
	}
	return d.cfg.Log
}

// payload is nil if there is none.
func (d *DirSlot) payload() *process {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current
}

// Find reads the links, and adopts the payload that runs: the one that the pid file names if it
// still is that process, else the one whose environment says so. A second one is ended.
func (d *DirSlot) Find(ctx context.Context) (Found, error) {
	f := d.links(d.log)
	p, err := d.readPid()
	if err != nil {
		d.log.Warn("pid file unreadable, looking for the payload among all that runs", "err", err)
	}
	if p == nil || !p.Alive() {
		p = d.findByEnvironment(f)
	}
	if p == nil {
		p = d.findContainer(ctx, f.Link)
	}
	if p == nil {
		if d.Stopping(ctx) {
			f.Stopped = d.stopReason()
		}
		return f, nil
	}
	if s, err := settingsIn(d.SlotDir(p.Slot), d.cfg.Settings); err == nil { // else a probe says it
		d.logLimit.Store(s.Limits.LogBytes)
	}
	d.setCurrent(p)
	f.Running, f.Slot = true, p.Slot
	d.log.Info("payload adopted", "pid", p.PID, "slot", p.Slot)
	others := func(*process) []proc.Process {
		return slices.DeleteFunc(proc.Payloads(d.slotDirs()), func(x proc.Process) bool { return x.Main == 0 || x.Main == p.PID })
	}
	if second := others(p); len(second) > 0 {
		d.log.Warn("a second payload runs, and is ended", "processes", proc.Names(second))
		if err := d.terminate(ctx, nil, d.cfg.Grace, others); err != nil {
			return f, fmt.Errorf("a second payload: %w", err)
		}
	}
	return f, nil
}

// search finds a payload that no pid file names, the one in the current slot if there are
// several, and writes the file.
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
		d.log.Warn("pid file not written", "err", err)
	}
	return p
}

// took makes p the payload and hands it to Run.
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

// Install looks whether this robot can heed the settings, loads containers, and prepares what Python needs.
// An image lies in its slot as it is run.
func (d *DirSlot) Install(ctx context.Context, p Payload) error {
	if err := d.slots.Install(ctx, p); err != nil {
		return err
	}
	l, err := d.resolve(p)
	if err != nil {
		return err
	}
	if err := d.recordInstalled(p); err != nil {
		return fmt.Errorf("install slot %s: %w", p.Slot, err)
	}
	err = d.containers.Install(ctx, d.containerSpec(l), p.Rollback)
	d.containers.PruneImages(ctx, p.Slot) // of what was in the slot: releases that fail in a row come to no commit
	if err != nil {
		return err
	}
	if err := d.preparePython(ctx, p); err != nil { // Python compiles its modules at each start then
		d.log.Warn("bytecode of Python not prepared", "slot", p.Slot, "err", err)
	}
	return ctx.Err()
}

// Run watches each payload until it ends, and keeps its log within bounds.
func (d *DirSlot) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case p := <-d.toWatch:
				g.Go(func() error { return d.watch(ctx, p) })
			}
		}
	})
	g.Go(func() error { return d.trim(ctx) })
	return g.Wait()
}

// watch tells of p's end, unless p is stopped first.
func (d *DirSlot) watch(ctx context.Context, p *process) error {
	if p.Wait(ctx) != nil {
		return nil // ctx ended; the payload goes on
	}
	p.snapshotSession()
	if p.container != "" && p.isDropped() {
		return nil
	}
	if p.container != "" {
		return d.reportExit(ctx, p, d.containers.Exit(ctx, p.Slot, p.container))
	}
	e := p.exit()
	if p.unit != "" {
		s := unit.AwaitSettled(ctx, p.unit, p.PID, p.isDropped)
		if d.handleManualAction(ctx, p, s) {
			return nil
		}
		if s.HasExit() {
			e = s.Exit()
			e.Slot = p.Slot
		}
	}
	if left := d.processTree(p); len(left) > 0 {
		e.Left = proc.Names(left)
		d.log.Warn("what the payload had started ends with it", "processes", e.Left)
		if err := d.terminate(ctx, p, d.cfg.Grace, d.processTree); err != nil {
			d.log.Error("what the payload had started still runs", "err", err)
		}
	}
	e.Why = cmp.Or(e.Why, outcome.Diagnose(e, p.program))
	var err error
	if e.Said, err = outcome.SummarizeLog(d.cfg.Log, p.logAt, d.SlotDir(p.Slot)); err != nil {
		d.log.Warn("payload log not read", "err", err)
	}
	if container.ComposeFile(d.SlotDir(p.Slot)) != "" && e.Code == 0 { // so it ends whatever has become of them
		e.Reason, e.Why = "all services have ended", ""
	}
	e.Log = d.cfg.Log
	return d.reportExit(ctx, p, e)
}

// tell hands on how p has ended, unless it was stopped.
func (d *DirSlot) reportExit(ctx context.Context, p *process, e Exit) error {
	if p.isDropped() {
		return nil
	}
	d.log.Warn("payload ended", "pid", p.PID, "slot", p.Slot, "err", e.Reason, "said", e.Said)
	select {
	case d.exited <- e:
	case <-p.dropped:
	case <-ctx.Done():
	}
	return nil
}

var _ Driver = (*DirSlot)(nil)
var _ Driver = (*Script)(nil)
var _ Driver = (*Unit)(nil)

// pidPath is the file that names the payload's process.
func (s *slots) pidPath() string { return filepath.Join(s.dir, "pid") }
