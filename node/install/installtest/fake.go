// Package installtest provides a fake driver without disk or processes, for tests and the
// simulator. It works in a testing/synctest bubble.
package installtest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// ErrFake is wrapped by the errors that a Behaviour causes.
var ErrFake = errors.New("installtest: as scripted")

// A Behaviour describes how a release behaves. The zero value is a healthy release.
type Behaviour struct {
	// StartTakes is how long Start blocks.
	StartTakes time.Duration
	// FailStart makes Start fail with this text.
	FailStart string
	// ExitAfter makes the payload exit this long after each start; zero means never.
	ExitAfter time.Duration
	// UnwellAfter makes Probe fail this long after each start; zero means never. Unwell makes it
	// fail always.
	UnwellAfter time.Duration
	Unwell      bool
	// InstallTakes and FailInstall are StartTakes and FailStart for Install.
	InstallTakes time.Duration
	FailInstall  string
}

// Driver simulates a robot's slots and payload in memory. Like real disks and processes, its state
// outlives the node that uses it, so a restarted node can recover that state with Find. It is safe
// for concurrent use.
type Driver struct {
	powerCuts atomic.Int64 // counts the calls of PowerOff

	root string
	// behaves returns a release's Behaviour. It is called with no lock held.
	behaves func(manifest.Ref) Behaviour

	mu      sync.Mutex
	found   install.Found   // guarded by mu, like all below
	payload install.Payload // the running payload, if found.Running
	at      time.Time       // when the payload started
	epoch   int             // identifies the payload, to discard stale exits
	killed  string          // the reason of the last Kill
	starts  []install.Payload

	turns   chan install.Turn // sent by ByHand, unbuffered
	exited  chan install.Exit // sent by Run, unbuffered
	changed chan struct{}     // signalled by each start and stop; capacity 1
}

// New returns a driver whose slots are named root/a and root/b. The callback behaves returns the
// Behaviour of each release. If the callback is nil, every release is healthy.
func New(root string, behaves func(manifest.Ref) Behaviour) *Driver {
	if behaves == nil {
		behaves = func(manifest.Ref) Behaviour { return Behaviour{} }
	}
	return &Driver{
		root: root, behaves: behaves, turns: make(chan install.Turn), exited: make(chan install.Exit), changed: make(chan struct{}, 1),
	}
}

var _ install.Attended = (*Driver)(nil)
var _ install.Mover = (*Driver)(nil)

// Capabilities returns the capabilities of A/B slots.
func (d *Driver) Capabilities() install.Capabilities {
	return install.Capabilities{Atomic: true, AB: true, Revert: true, SpaceFactor: 1}
}

// SlotDir returns a slot's path. The driver neither creates nor reads it.
func (d *Driver) SlotDir(s update.Slot) string { return filepath.Join(d.root, s.String()) }

// Find returns the state of the links and the payload.
func (d *Driver) Find(context.Context) (install.Found, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.found, nil
}

// Install blocks or fails according to the release's Behaviour.
func (d *Driver) Install(ctx context.Context, p install.Payload) error {
	b := d.behaves(p.Release)
	if err := wait(ctx, b.InstallTakes); err != nil {
		return err
	}
	return scripted(b.FailInstall)
}

// Activate stops the payload, switches the simulated link to p's slot, and starts p.
func (d *Driver) Activate(ctx context.Context, p install.Payload, _ bool) error {
	if err := d.mayStart(); err != nil {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	if err := d.Move(ctx, p); err != nil {
		return err
	}
	return d.Start(ctx, p)
}

// Move switches the simulated link to p's slot without starting the payload.
func (d *Driver) Move(_ context.Context, p install.Payload) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.found.Linked, d.found.Link, d.payload = true, p.Slot, p
	return nil
}

func (d *Driver) mayStart() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.found.Stopped != "" {
		return fmt.Errorf("%w: %s", install.ErrStopped, d.found.Stopped)
	}
	return nil
}

// Start starts the payload according to its Behaviour.
func (d *Driver) Start(ctx context.Context, p install.Payload) error {
	b := d.behaves(p.Release)
	if err := d.mayStart(); err != nil {
		return err
	}
	if err := d.Stop(ctx); err != nil {
		return err
	}
	boot := d.powerCuts.Load()
	if err := wait(ctx, b.StartTakes); err != nil {
		return err
	}
	if d.powerCuts.Load() != boot {
		return errors.New("installtest: the power failed during the start")
	}
	if err := scripted(b.FailStart); err != nil {
		return err
	}
	d.mu.Lock()
	d.found.Running, d.found.Slot = true, p.Slot
	d.payload, d.at = p, time.Now()
	d.epoch++
	d.starts = append(d.starts, p)
	d.mu.Unlock()
	d.notify()
	return nil
}

// Stop ends the payload.
func (d *Driver) Stop(context.Context) error {
	d.mu.Lock()
	d.found.Running = false
	d.epoch++
	d.mu.Unlock()
	d.notify()
	return nil
}

// Commit marks p's slot as committed.
func (d *Driver) Commit(_ context.Context, p install.Payload) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.found.Marked, d.found.Mark = true, p.Slot
	return nil
}

// PowerOff simulates a power cut. The payload ends without an Exit, and the links stay.
func (d *Driver) PowerOff() {
	d.powerCuts.Add(1)
	_ = d.Stop(context.Background()) // it cannot fail
	d.mu.Lock()
	defer d.mu.Unlock()
	d.found.Stopped = ""
}

// ByHand simulates a user who starts or stops the current slot's payload. The parameter on is true
// for a start. ByHand returns when the node has received the resulting Turn or ctx is cancelled.
// Pass a context with a deadline, because ByHand blocks if no node is running.
func (d *Driver) ByHand(ctx context.Context, on bool) {
	t := install.Turn{On: on, Reason: install.ByHand + ": start it when you are clear of the arm"}
	d.mu.Lock()
	d.found.Running, d.found.Stopped, d.at = on, t.Reason, time.Now()
	if on {
		d.found.Slot, d.found.Stopped, t.Reason = d.found.Link, "", ""
	}
	d.epoch++
	t.Slot = d.found.Slot
	d.mu.Unlock()
	d.notify()
	select {
	case d.turns <- t:
	case <-ctx.Done():
	}
}

// Turns reports the calls of ByHand.
func (d *Driver) Turns() <-chan install.Turn { return d.turns }

// Allow clears the manual stop that ByHand has simulated.
func (d *Driver) Allow(context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.found.Stopped = ""
	return nil
}

// Stopping reports whether ByHand has stopped the payload.
func (d *Driver) Stopping(context.Context) bool { return d.mayStart() != nil }

// Crash makes the payload exit immediately. Run reports the exit.
func (d *Driver) Crash() { d.Kill("") }

// Kill is like Crash, but reports that a signal ended the payload, with the given reason. With an
// empty reason it is the same as Crash.
func (d *Driver) Kill(reason string) {
	d.mu.Lock()
	d.killed = reason
	d.at = time.Time{} // makes the exit due immediately
	d.epoch++
	d.mu.Unlock()
	d.notify()
}

// Reconsider makes the driver reread the running release's Behaviour. Call it after changing that
// Behaviour.
func (d *Driver) Reconsider() { d.notify() }

// Running returns the running payload, if there is one.
func (d *Driver) Running() (install.Payload, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.payload, d.found.Running
}

// Starts lists every payload that was started, oldest first.
func (d *Driver) Starts() []install.Payload {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]install.Payload(nil), d.starts...)
}

// Probe succeeds while the running release is healthy according to its Behaviour.
func (d *Driver) Probe(context.Context) error {
	d.mu.Lock()
	p, at, running := d.payload, d.at, d.found.Running
	d.mu.Unlock()
	if !running {
		return fmt.Errorf("%w: no program is running", ErrFake)
	}
	b := d.behaves(p.Release)
	if b.Unwell || (b.UnwellAfter > 0 && time.Since(at) >= b.UnwellAfter) {
		return fmt.Errorf("%w: %s is unhealthy", ErrFake, p.Release.Version)
	}
	return nil
}

// Exited reports the exits that a Behaviour or Crash causes.
func (d *Driver) Exited() <-chan install.Exit { return d.exited }

// Run simulates the payload's exits at the times that its Behaviour or Crash sets.
func (d *Driver) Run(ctx context.Context) error {
	for {
		due, epoch, ok := d.due()
		var timer <-chan time.Time
		if ok {
			timer = time.After(time.Until(due))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-d.changed:
			continue
		case <-timer:
		}
		e, ok := d.end(epoch)
		if !ok {
			continue
		}
		select {
		case d.exited <- e:
		case <-ctx.Done():
			return nil
		}
	}
}

// due returns the time at which the running payload will exit, the driver's current epoch, and
// whether the payload will exit at all.
func (d *Driver) due() (time.Time, int, bool) {
	d.mu.Lock()
	p, at, epoch, running := d.payload, d.at, d.epoch, d.found.Running
	d.mu.Unlock()
	b := d.behaves(p.Release)
	if !running || (b.ExitAfter == 0 && !at.IsZero()) {
		return time.Time{}, epoch, false
	}
	return at.Add(b.ExitAfter), epoch, true
}

func (d *Driver) end(epoch int) (install.Exit, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.epoch != epoch || !d.found.Running {
		return install.Exit{}, false
	}
	d.found.Running = false
	if d.at.IsZero() && d.killed != "" {
		return install.Exit{Slot: d.found.Slot, Code: -1, Reason: d.killed}, true
	}
	return install.Exit{Slot: d.found.Slot, Code: 1, Reason: "exit status 1"}, true
}

func (d *Driver) notify() {
	async.Signal(d.changed)
}

func wait(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err() // in virtual time, a power cut can come at the instant of the timer
}

func scripted(text string) error {
	if text == "" {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrFake, text)
}
