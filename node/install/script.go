package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/robotenv"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/machine/programsocket"
	"github.com/starling-swarm/starling/node/update"
)

// Protocol is the version of the script protocol. Every JSON input includes it.
const Protocol = 1

// statusInterval is how often a Script driver checks that the payload is running.
const statusInterval = 10 * time.Second

// noSlot marks a call that concerns no slot.
const noSlot = update.Slot(0xff)

// A Verb is an operation of a driver script, and is its only argument.
type Verb string

// The verbs. They must be idempotent, because they may be repeated after a crash.
const (
	VerbInstall  Verb = "install"  // prepare the files in slot_dir
	VerbActivate Verb = "activate" // stop the payload and start the slot
	VerbVerify   Verb = "verify"   // exit 0 if this slot is running
	VerbCommit   Verb = "commit"   // mark the slot as good
	VerbRevert   Verb = "revert"   // roll back to the slot; without a slot, stop the payload
	VerbStatus   Verb = "status"   // print a ScriptStatus
)

// A ScriptInput is the JSON object on a driver script's stdin.
type ScriptInput struct {
	API       int             `json:"api"`
	Verb      Verb            `json:"verb"`
	Component string          `json:"component"`
	Slot      string          `json:"slot,omitempty"`
	SlotDir   string          `json:"slot_dir,omitempty"`
	Version   string          `json:"version,omitempty"`
	Release   manifest.Digest `json:"release"`
	Run       []string        `json:"run,omitempty"`
}

// A ScriptStatus is the output of the verb status. It names the slot that would run after a reboot,
// the slot committed last, and the running slot. Empty means none.
type ScriptStatus struct {
	Slot      string `json:"slot"`
	Committed string `json:"committed"`
	Running   string `json:"running"`
	// Stopped is set after a manual stop. It briefly describes how to start the payload again, such
	// as "press the green button". Nothing is activated until the payload runs again. A verb that
	// is already in progress should exit with 22.
	Stopped string `json:"stopped,omitempty"`
}

// ScriptConfig configures a Script driver.
type ScriptConfig struct {
	// Path is the executable script. It must be outside the slots.
	Path string
	// Root contains the slot directories a and b.
	Root      string
	Component string
	// Timeout applies to each verb; zero means DefaultScriptTimeout.
	Timeout time.Duration
	// Every is the interval between status calls; zero means 10 s.
	Every time.Duration
	// Can lists the script's capabilities. Rollback is always assumed.
	Can Capabilities
	// Launcher starts the script.
	Launcher Launcher
	// Settings are the robot's settings, of which only the variables and the stop signal are used.
	// It may be nil.
	Settings *manifest.Settings
	// Logger receives the driver's log; nil discards it.
	Logger *slog.Logger
}

// Script is the driver "exec". It delegates everything to the user's script, which gets a Verb as
// its argument and a ScriptInput on stdin. Exit code 0 means success, 21 retry later, 22 unsafe
// now, and any other a failure.
type Script struct {
	cfg     ScriptConfig
	turns   chan Turn     // sent by Run, unbuffered
	exited  chan Exit     // sent by Run, unbuffered
	watch   chan bool     // to Run: whether a payload should be running
	stopped bool          // set by Find, before Run: the payload was stopped manually
	allowed atomic.Bool   // set by Allow: the next start skips the check for a manual stop
	slot    atomic.Uint32 // the update.Slot that was last seen running
	began   startTime
	config  *configStore
}

// NewScript validates cfg and creates the slot directories.
func NewScript(cfg ScriptConfig) (*Script, error) {
	if !manifest.ValidName(cfg.Component) {
		return nil, fmt.Errorf("install: invalid component name %q", cfg.Component)
	}
	if st, err := os.Stat(cfg.Path); err != nil {
		return nil, fmt.Errorf("install: driver script: %w", err)
	} else if !st.Mode().IsRegular() || st.Mode()&0o111 == 0 {
		return nil, fmt.Errorf("install: driver script %s is not executable: fix it with chmod +x", cfg.Path)
	}
	if cfg.Every <= 0 {
		cfg.Every = statusInterval
	}
	cfg.Can.SpaceFactor = cmp.Or(cfg.Can.SpaceFactor, 2)
	cfg.Can.Revert, cfg.Can.Settings = true, true
	cfg.Settings = cmp.Or(cfg.Settings, &manifest.Settings{})
	d := &Script{cfg: cfg, turns: make(chan Turn), exited: make(chan Exit), watch: make(chan bool, 1)}
	root, err := filepath.Abs(cfg.Root)
	if err != nil {
		return nil, fmt.Errorf("install: %w", err)
	}
	log := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)).With("component", cfg.Component)
	d.config = openConfigStore(cfg.Component, root, cfg.Settings.Env, cfg.Launcher, log)
	for _, s := range []update.Slot{update.A, update.B} {
		if err := localfs.MkdirAll(d.SlotDir(s)); err != nil {
			return nil, fmt.Errorf("install: %w", err)
		}
	}
	return d, nil
}

// Capabilities returns the configured capabilities of the script.
func (d *Script) Capabilities() Capabilities { return d.cfg.Can }

// SlotDir returns the slot's directory under Root.
func (d *Script) SlotDir(s update.Slot) string { return filepath.Join(d.cfg.Root, s.String()) }

// Find runs the script's "status" subcommand.
func (d *Script) Find(ctx context.Context) (Found, error) {
	// Install reports the error for a new release.
	_, _ = hideSettings(d.SlotDir(update.A)), hideSettings(d.SlotDir(update.B))
	st, err := d.status(ctx)
	if err != nil {
		return Found{}, err
	}
	var f Found
	var errs [3]error
	f.Link, f.Linked, errs[0] = optionalSlot(st.Slot)
	f.Mark, f.Marked, errs[1] = optionalSlot(st.Committed)
	f.Slot, f.Running, errs[2] = optionalSlot(st.Running)
	if err := errors.Join(errs[:]...); err != nil {
		return Found{}, fmt.Errorf("%s status: %w", d.cfg.Path, err)
	}
	d.slot.Store(uint32(f.Slot))
	if f.Stopped = st.stopped(); f.Stopped != "" {
		d.stopped = true
	} else {
		d.expect(f.Running)
	}
	return f, nil
}

// stopped returns the value for Turn.Reason if s shows a manual stop, and "" otherwise.
func (s ScriptStatus) stopped() string {
	if s.Running != "" || s.Stopped == "" {
		return ""
	}
	return ByHand + ": " + outcome.Printable(s.Stopped)
}

func optionalSlot(text string) (update.Slot, bool, error) {
	if text == "" {
		return update.A, false, nil
	}
	s, err := update.ParseSlot(text)
	return s, err == nil, err
}

func (d *Script) status(ctx context.Context) (ScriptStatus, error) {
	var st ScriptStatus
	out, err := d.Call(ctx, VerbStatus, Payload{Slot: noSlot})
	if err != nil {
		return st, err
	}
	if err := json.Unmarshal(out, &st); err != nil {
		return st, fmt.Errorf(`%s status: expected {"slot":"a","committed":"a","running":"a"} on stdout: %w`, d.cfg.Path, err)
	}
	return st, nil
}

// Install runs the script's "install" subcommand.
func (d *Script) Install(ctx context.Context, p Payload) error {
	if err := cmp.Or(hideSettings(d.SlotDir(p.Slot)), d.config.checkRelease(ctx, d.SlotDir(p.Slot), p)); err != nil {
		return err
	}
	_, err := d.Call(ctx, VerbInstall, p)
	return err
}

// Activate runs the script's "activate" subcommand, or "revert" for a rollback. It then runs
// "verify" to confirm that the slot is running.
func (d *Script) Activate(ctx context.Context, p Payload, back bool) error {
	v := VerbActivate
	if back {
		v = VerbRevert
	}
	if !d.allowed.Swap(false) { // Run may not have noticed a manual stop yet
		if st, err := d.status(ctx); err == nil && st.stopped() != "" {
			d.expect(true) // Run will report the stop
			return outcome.Refuse(st.stopped(), ErrStopped)
		}
	}
	d.expect(false)
	d.began.mark()
	for _, v := range []Verb{v, VerbVerify} {
		if _, err := d.Call(ctx, v, p); err != nil {
			return err
		}
	}
	d.slot.Store(uint32(p.Slot))
	d.expect(true)
	return nil
}

// Start runs the script's "activate" and "verify" subcommands.
func (d *Script) Start(ctx context.Context, p Payload) error { return d.Activate(ctx, p, false) }

// Stop stops the payload by running the script's "revert" subcommand without a slot.
func (d *Script) Stop(ctx context.Context) error {
	d.expect(false)
	_, err := d.Call(ctx, VerbRevert, Payload{Slot: noSlot})
	return err
}

// Commit runs the script's "commit" subcommand.
func (d *Script) Commit(ctx context.Context, p Payload) error {
	_, err := d.Call(ctx, VerbCommit, p)
	return err
}

// Exited returns a channel that receives an Exit when the script's status output no longer shows a
// running payload.
func (d *Script) Exited() <-chan Exit { return d.exited }

// Turns returns a channel that receives a Turn when the script's status output shows a manual stop,
// and another when the payload runs again.
func (d *Script) Turns() <-chan Turn { return d.turns }

// Stopping reports whether the output of the script's "status" subcommand shows a manual stop.
func (d *Script) Stopping(ctx context.Context) bool {
	st, err := d.status(ctx)
	return err == nil && st.stopped() != ""
}

// expect informs Run whether a payload should be running.
func (d *Script) expect(running bool) { sendLatest(d.watch, running) }

// Allow makes the next start ignore a manual stop. The script can still refuse an unsafe start.
func (d *Script) Allow(context.Context) error {
	d.allowed.Store(true)
	return nil
}

// Run polls the script's "status" subcommand while a payload should be running.
func (d *Script) Run(ctx context.Context) error {
	tick := time.NewTicker(d.cfg.Every)
	defer tick.Stop()
	last := update.A
	stopped := d.stopped // a manual stop has been reported
	for expected := stopped; ; {
		select {
		case <-ctx.Done():
			return nil
		case expected = <-d.watch:
			stopped = false
			continue
		case <-tick.C:
		}
		if !expected {
			continue
		}
		st, err := d.status(ctx)
		if err != nil {
			continue // a failing script does not mean that the payload exited; probes decide
		}
		s, running, err := optionalSlot(st.Running)
		if running = running && err == nil; running {
			last = s
			if stopped {
				d.slot.Store(uint32(s))
			}
		}
		var turns chan Turn // stays nil if there is nothing to send
		var exits chan Exit
		switch by := st.stopped() != ""; {
		case stopped && running, !stopped && by:
			turns = d.turns
		case !stopped && !running:
			exits = d.exited
		default:
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case expected = <-d.watch: // the driver stopped or restarted the payload during the status call
			stopped = false
		case turns <- Turn{On: running, Slot: last, Reason: st.stopped()}:
			stopped = !running
		case exits <- Exit{Slot: last, Code: -1, Reason: "driver script: program not running"}:
			expected = false
		}
	}
}

// Call runs the script with the subcommand v and returns the script's standard output. The other
// methods use Call. It is exported so that scripts can be tested.
func (d *Script) Call(ctx context.Context, v Verb, p Payload) ([]byte, error) {
	in := ScriptInput{API: Protocol, Verb: v, Component: d.cfg.Component}
	s := *d.cfg.Settings
	if p.Slot != noSlot {
		var err error
		if s, err = settingsIn(d.SlotDir(p.Slot), s); err != nil {
			return nil, err
		}
		in.Slot, in.SlotDir = p.Slot.String(), d.SlotDir(p.Slot)
		in.Version, in.Release, in.Run = p.Release.Version, p.Release.Digest, p.Run
	}
	ctx = d.config.redacting(ctx, p)
	facts := []string{"STARLING_VERB=" + string(v), "STARLING_COMPONENT=" + d.cfg.Component, "STARLING_SLOT=" + in.Slot, programsocket.Variable + "=" + d.Socket()}
	config := d.config.running()
	switch {
	case v == VerbInstall:
		config = d.config.of(p)
		config.File = "" // it describes the running release
	case (v == VerbActivate || v == VerbRevert) && p.Slot != noSlot:
		config = d.config.publish(p, robotenv.Reader{AtBoot: d.cfg.Can.Reboot}, s, facts)
	}
	env := variables(s, config, facts)
	env = append(env, command.Unset(unbufferedOutput, append(command.Environ(), env...))...)
	if sig := d.stopSignal(); sig != "" {
		env = append(env, "STARLING_STOP_SIGNAL="+sig)
	}
	c := command.Script{
		Name: filepath.Base(d.cfg.Path) + " " + string(v), Argv: []string{d.cfg.Path, string(v)},
		Dir: d.cfg.Root, Input: in, Timeout: d.cfg.Timeout, Launcher: d.cfg.Launcher.impl, Quiet: v == VerbStatus, Env: env,
	}
	return c.Run(ctx)
}

var _ Attended = (*Script)(nil)
