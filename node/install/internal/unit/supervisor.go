// Package unit runs payloads under systemd. A Supervisor controls a unit that the user has written,
// and a Service is a transient unit that Starling creates. Both detect manual stops and keep the
// payload stopped until it is started manually or the machine reboots.
package unit

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/update"
)

// pollInterval is how often a unit without a main process is queried when D-Bus signals are
// unavailable.
const pollInterval = 2 * time.Second

// Config describes the unit that a Supervisor controls.
type Config struct {
	Name      string // such as "nav.service" or "nav"
	Component string
	Dir       string        // the component's directory
	SpareDir  string        // on a tmpfs, for the environment file while Dir is not writable; may be empty
	UnitDirs  []string      // where to write files for systemd; nil means the system's directories
	Every     time.Duration // polling interval; zero means 2 s
	Log       *slog.Logger
	// Systemctl runs systemctl and returns its output. If it is nil, the Supervisor runs the real
	// command and also receives change signals over D-Bus.
	Systemctl func(ctx context.Context, args ...string) ([]byte, error)
	// RunningSlot returns the slot that the unit was started from, if that is known.
	RunningSlot func() (update.Slot, bool)
}

// A Supervisor starts, stops and monitors a unit that the user has written. It distinguishes its own
// stops from manual stops and from crashes, also across restarts of this process.
type Supervisor struct {
	Config
	exited       chan installtypes.Exit // sent by Run, unbuffered
	turns        chan installtypes.Turn // also unbuffered
	epochChanged chan struct{}          // signalled by expect; capacity 1
	signalled    chan struct{}          // signalled by listen; capacity 1; nil with a custom Systemctl
	subscribed   atomic.Bool            // D-Bus signals are being received

	mu    sync.Mutex // guards the fields below
	epoch uint64     // incremented by expect, at each start and stop
	seen  observation
}

// NewSupervisor returns a Supervisor. It does not contact systemd.
func NewSupervisor(cfg Config) *Supervisor {
	u := &Supervisor{Config: cfg, exited: make(chan installtypes.Exit), turns: make(chan installtypes.Turn), epochChanged: make(chan struct{}, 1)}
	if u.Every <= 0 {
		u.Every = pollInterval
	}
	if u.Systemctl == nil {
		u.Systemctl, u.signalled = Systemctl, make(chan struct{}, 1)
	}
	if u.UnitDirs == nil {
		u.UnitDirs = unitDirs
	}
	return u
}

// Adopt takes over the unit, whose current state is s. The result running reports whether the unit
// is running. The result foreign reports whether something other than a Supervisor started the
// unit. The result stopped is the reason for a manual stop, or "". Set slotKnown if the caller
// knows which slot the unit runs; otherwise a running unit is not monitored.
func (u *Supervisor) Adopt(ctx context.Context, s State, slotKnown bool) (running, foreign bool, stopped string) {
	if s.manuallyStopped() {
		u.expect(observation{watched: true, stopped: true})
		return false, false, u.StopReason()
	}
	if running = s.runs() || s.restarts(); running {
		foreign = !u.isRecorded(runStarted, s)
		u.expect(observation{watched: slotKnown, up: true, exitCount: s.exitCount(), invocation: s["InvocationID"]})
	}
	u.armStopDetection(ctx)
	return running, foreign, ""
}

// Start suspends monitoring, calls the given prepare function and restarts the unit. It logs the
// start with logAttrs.
func (u *Supervisor) Start(ctx context.Context, prepare func() error, logAttrs ...any) error {
	u.expect(observation{})
	if err := prepare(); err != nil {
		return err
	}
	// Earlier starts, possibly of another release, must not count towards the start limit.
	if _, err := u.Systemctl(ctx, "reset-failed", u.Name); err != nil {
		u.Log.Debug("cannot reset the unit's start limit", "err", err)
	}
	if s, err := u.State(ctx); err == nil && s.manuallyStopped() {
		return u.stoppedDuringStart()
	}
	u.Dependents().start(ctx, true)
	if _, err := u.Systemctl(ctx, "restart", u.Name); err != nil {
		switch s, e := u.State(ctx); {
		case e != nil || s.LoadError() != "":
			return outcome.Refuse(err.Error(), outcome.ErrUnable)
		case s.manuallyStopped():
			return u.stoppedDuringStart()
		case s["Result"] == "timeout" && awaitedByType[s["Type"]] != "":
			return fmt.Errorf("start timed out: with Type=%s, the program must %s", s["Type"], awaitedByType[s["Type"]])
		}
		return err
	}
	u.expect(observation{watched: true, up: true})
	s, err := u.State(ctx)
	if err == nil {
		err = u.recordInvocation(runStarted, s)
	}
	if err != nil {
		u.Log.Warn("cannot record the start; after a restart, starlingd will treat it as a manual start", "err", err)
	}
	u.Dependents().start(ctx, false)
	u.Log.Info("payload started", logAttrs...)
	return nil
}

// CheckStart returns the unit's state, or ErrStopped after a manual stop. Call it immediately
// before starting the unit, because a technician may stop the unit at any moment to work on the
// machine.
func (u *Supervisor) CheckStart(ctx context.Context) (State, error) {
	if err := CheckFormerUnits(ctx, u.Dir, unitName(u.Name)); err != nil {
		return nil, err
	}
	s, err := u.State(ctx)
	if err != nil {
		return nil, outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
	}
	if s.manuallyStopped() {
		if _, was := u.observation(); !was.watched { // the last start failed; resume monitoring
			u.expect(observation{watched: true})
		}
		return nil, outcome.Refuse(u.StopReason(), outcome.ErrStopped)
	}
	return s, nil
}

// armStopDetection starts the marker target, so that the next manual stop is detected.
func (u *Supervisor) armStopDetection(ctx context.Context) {
	if err := u.Allow(ctx); err != nil {
		u.Log.Warn("cannot detect a manual stop of the unit; stop it with starling program stop", "err", err)
	}
}

// StopReason describes a manual stop and how to undo it.
func (u *Supervisor) StopReason() string {
	return outcome.ByHand + ": systemctl start " + human.ShellQuote(u.Name)
}

// stoppedDuringStart handles a manual stop that interrupted Start. It returns nil so that Start
// succeeds, and leaves the stop for Run to report.
func (u *Supervisor) stoppedDuringStart() error {
	u.Log.Info("the unit was stopped manually while it was starting")
	u.expect(observation{watched: true, up: true})
	return nil
}

// Stop stops the unit. A manual stop that happens before or during the call is still detected. If
// systemd fails or does not respond, the error wraps ErrUnable and ErrLater, because the release is
// not at fault. Run then resumes monitoring the unit as before the call.
func (u *Supervisor) Stop(ctx context.Context) error {
	_, was := u.observation()
	u.expect(observation{})
	if err := u.stop(ctx); err != nil {
		u.expect(was)
		if s, failed := u.State(ctx); failed == nil && s.runs() {
			u.Dependents().start(ctx, false)
		}
		return outcome.Refuse(err.Error(), outcome.ErrUnable, outcome.ErrLater)
	}
	u.expect(observation{watched: true}) // detect a manual start
	return nil
}

// stop stops the unit if it is running, and waits until it is down.
func (u *Supervisor) stop(ctx context.Context) error {
	s, err := u.State(ctx)
	if err != nil || s.down() {
		return err
	}
	sockets, err := u.Dependents().record(ctx)
	if err != nil { // a rollback must still be able to stop the program
		u.Log.Error("cannot record the units that stop with the program; start them with systemctl", "err", err)
	}
	if err := u.recordInvocation(runEnded, s); err != nil {
		u.Log.Warn("cannot record the stop; after a restart, starlingd may treat it as a manual stop", "err", err)
	}
	if _, err := u.Systemctl(ctx, slices.Concat([]string{"stop", "--no-block"}, sockets, []string{u.Name})...); err != nil {
		return err
	}
	u.armStopDetection(ctx)
	return u.awaitStopped(ctx, s["InvocationID"])
}

// awaitStopped waits until the given invocation of the unit has stopped.
func (u *Supervisor) awaitStopped(ctx context.Context, invocation string) error {
	for range async.Every(ctx, min(settleTime, u.Every)) {
		s, err := u.State(ctx)
		switch {
		case err != nil:
			return err
		case s.down():
			return nil
		case s.runs() && s["InvocationID"] != invocation:
			return fmt.Errorf("%s was started while it was being stopped", u.Name)
		}
	}
	return ctx.Err()
}

// These files hold systemd invocation IDs of the unit: the invocation that the Supervisor last
// started, and the invocation that it is about to stop. After a restart of this process, they let
// the new Supervisor distinguish its predecessor's starts and stops from manual stops and from
// starts by systemd.
const (
	runStarted = "started"
	runEnded   = "ended"
)

// recordInvocation writes the unit's invocation ID to a file.
func (u *Supervisor) recordInvocation(file string, s State) error {
	return os.WriteFile(filepath.Join(u.Dir, file), []byte(s["InvocationID"]), 0o644)
}

// isRecorded reports whether the file holds the ID of the unit's latest invocation.
func (u *Supervisor) isRecorded(file string, s State) bool {
	id, err := os.ReadFile(filepath.Join(u.Dir, file))
	return err == nil && string(id) == s["InvocationID"]
}

// Own holds the settings that a unit has apart from Starling's files.
type Own struct {
	User      string   // empty for root
	Env       []string // as NAME=, without the values
	ExecStart string   // the words of the command, without quotes
}

// assignment matches the start of an assignment in an environment file, or in the property
// Environment.
var assignment = regexp.MustCompile(`(?:^|[\s"'])(\w+=)`)

// Own queries the unit's own settings.
func (u *Supervisor) Own(ctx context.Context) (own Own, err error) {
	out, err := u.Systemctl(ctx, "show", "--property=User,Environment,EnvironmentFiles,ExecStart", u.Name)
	for line := range strings.Lines(string(out)) { // a property with several values has one line for each
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "User":
			own.User = value
		case "ExecStart":
			_, argv, _ := strings.Cut(value, "argv[]=")
			own.ExecStart, _, _ = strings.Cut(argv, " ; ignore_errors=")
		case "EnvironmentFiles":
			file, _, _ := strings.Cut(value, " (ignore_errors=")
			if file == EnvironmentFile(u.Dir) || file == EnvironmentFile(u.SpareDir) {
				continue
			}
			text, _ := os.ReadFile(file) // it may be optional
			value = string(text)
			fallthrough
		case "Environment":
			for _, m := range assignment.FindAllStringSubmatch(value, -1) {
				own.Env = append(own.Env, m[1])
			}
		}
	}
	return own, err
}
