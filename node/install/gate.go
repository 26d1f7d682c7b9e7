package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

var (
	// ErrGateMode is returned for a lease that does not match the gate's mode: a permit in mode
	// hold, or a hold in mode permit. State reports the mode.
	ErrGateMode = errors.New("install: wrong update lock mode")
	// ErrLease is returned for a lease with an invalid owner or duration.
	ErrLease = errors.New("install: invalid lease on the update lock")
	// ErrLeaseLost is returned for the renewal of a lease that has ended.
	ErrLeaseLost = cause.New(cause.LeaseLost, "install: the lease on the update lock was lost")
)

const (
	// MaxLease is the longest lease, so that a dead application cannot block updates for ever.
	MaxLease = 24 * time.Hour
	// MaxLeases is the maximum number of owners that hold a lease at once.
	MaxLeases = 16
	// maxLeaseFile is the size limit of the lease file, in bytes.
	maxLeaseFile = 16 << 10
	// maxLeaseReason is the longest reason of a lease, in bytes.
	maxLeaseReason = 200
	// holdCheckpoint is how often the remaining time of holds is stored. A power cut extends a hold
	// by at most this much.
	holdCheckpoint = time.Minute
)

// A GateMode defines whether the gate (the update lock) is open while the application has no lease
// on it.
type GateMode string

// The gate modes.
const (
	GateNone   GateMode = ""       // always open
	GatePermit GateMode = "permit" // closed, unless the application has granted a lease
	GateHold   GateMode = "hold"   // open, unless the application holds it
)

// A Lease is an application's time-limited claim on a Gate: either a permit, which allows updates,
// or a hold, which blocks them.
type Lease struct {
	Owner  string
	Reason string
	Left   time.Duration // until it expires
}

// GateState is a snapshot of a gate.
type GateState struct {
	Mode   GateMode
	Open   bool
	Reason string  // why it is closed
	Leases []Lease // unexpired, in the order of Grant and Hold
	// Next is when expiry will open or close the gate; zero means never.
	Next time.Time
	// Declared is true if the running release has chosen the mode.
	Declared bool
}

// Event converts s to an event for the update state machine.
func (s GateState) Event() update.Event {
	if s.Open {
		return update.GateOpen{}
	}
	return update.GateClosed{Hold: s.Mode == GateHold, Reason: s.Reason}
}

// A lease is a stored Lease. Its expiry uses the monotonic clock.
type lease struct {
	owner, reason string
	until         time.Time
	overrides     bool // it is an operator's permit in mode GateHold
}

// Gate is the update lock, with which the application controls when the robot may switch to another
// release. It is safe for concurrent use.
//
// A permit, which allows updates, does not survive a restart of this process. A hold, which blocks
// them, does survive. It resumes with the time that it had left when it was last stored, because
// the application could not renew it during the downtime. Run keeps the stored time current.
type Gate struct {
	path string // the lease file, in mode hold
	// follows is true if the running release chooses the mode. fallback applies if it does not.
	follows  bool
	fallback GateMode

	mu     sync.Mutex
	mode   GateMode // guarded by mu
	leases []lease  // guarded by mu; one per owner

	writing chan struct{} // semaphore that serializes writes of the file

	changed chan struct{} // signalled on every change; capacity 1
	held    chan struct{} // wakes Run after a change; capacity 1
}

// NewGate returns a gate in the given mode. path is the file that stores the leases, and is needed
// only in mode GateHold. If the file is corrupt, the gate stays closed for five minutes.
func NewGate(mode GateMode, path string) (*Gate, error) {
	g := newGate(mode, path)
	switch mode {
	case GateNone, GatePermit:
		return g, nil
	case GateHold:
		if path == "" {
			return nil, errors.New("install: an update lock in mode hold needs a file for its leases")
		}
		g.leases = g.load()
		return g, nil
	}
	return nil, fmt.Errorf(`install: invalid update lock mode %q: expected "permit", "hold" or none`, mode)
}

func newGate(mode GateMode, path string) *Gate {
	return &Gate{mode: mode, path: path, changed: make(chan struct{}, 1), held: make(chan struct{}, 1), writing: make(chan struct{}, 1)}
}

// NewReleaseGate returns a gate whose mode the running release declares; see Follow. It has the mode
// fallback while a release declares none.
func NewReleaseGate(fallback GateMode, path string) *Gate {
	g := newGate(fallback, path)
	g.follows, g.fallback = true, fallback
	if fallback == GateHold {
		g.leases = g.load()
	}
	return g
}

// Follow sets the mode that the running release declares. It has no effect on a gate from NewGate. A change
// of the mode ends all leases. The new mode applies even if the method fails to store that.
func (g *Gate) Follow(declared GateMode) error {
	was, mode := g.State().Mode, cmp.Or(declared, g.fallback)
	if !g.follows || mode == was {
		return nil
	}
	var leases []lease
	if mode == GateHold { // the node has restarted if the file has any
		leases = g.load()
	}
	g.mu.Lock()
	g.mode, g.leases = mode, leases
	g.mu.Unlock()
	g.notify()
	if was == GateHold {
		return g.store()
	}
	return nil
}

// Run stores the remaining time of the holds until ctx is cancelled: when a hold expires, once a
// minute, and before it returns. Without Run, a restart revives an expired hold. Run logs a failed
// write and retries it.
func (g *Gate) Run(ctx context.Context, log *slog.Logger) {
	if !g.follows && g.State().Mode != GateHold {
		return
	}
	timer := time.NewTimer(holdCheckpoint)
	defer timer.Stop()
	for stale := false; ctx.Err() == nil; { // stale: the file may have more time left than the holds
		wait := holdCheckpoint
		g.mu.Lock()
		for _, l := range g.holds() {
			wait, stale = min(wait, time.Until(l.until)), true
		}
		g.mu.Unlock()
		if timer.Stop(); stale {
			timer.Reset(wait)
		}
		select {
		case <-g.held:
			continue
		case <-timer.C:
		case <-ctx.Done():
		}
		if !g.dropExpired() && !stale {
			continue
		}
		err := g.store()
		if stale = err != nil; stale {
			log.Warn("update lock not stored; an expired hold may return after a restart", "err", err)
		}
	}
}

// dropExpired removes the expired leases. It reports whether the gate had any hold.
func (g *Gate) dropExpired() bool {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	had := len(g.holds()) > 0
	g.leases = slices.DeleteFunc(slices.Clone(g.leases), func(l lease) bool { return !l.until.After(now) })
	return had
}

// holds returns the leases that survive a restart. The caller holds mu.
func (g *Gate) holds() []lease {
	if g.mode != GateHold {
		return nil
	}
	return lists.Filter(g.leases, func(l lease) bool { return !l.overrides })
}

// Changed returns a channel that is signalled after every change of the leases. Expiry is not
// signalled; see GateState.Next.
func (g *Gate) Changed() <-chan struct{} { return g.changed }

// Grant opens the gate for the duration ttl, or renews the owner's permit. The gate must be in mode
// GatePermit.
func (g *Gate) Grant(owner string, ttl time.Duration) error { return g.grant(owner, ttl, "") }

// OverrideOwner owns the permit that Override grants. All operators share it, so that any of them, or a
// person at the robot, can release it.
const OverrideOwner = "operator-override"

// Override grants an operator's permit, in place of an application that cannot. It replaces an earlier
// override, and is otherwise like Grant. A long reason is shortened.
//
// If only the release declares mode GateHold, Override ends all holds, and refuses new ones while it lasts.
// Otherwise a hostile or broken release could prevent its own rollback for ever.
func (g *Gate) Override(ttl time.Duration, reason string) error {
	reason = human.OneLine(reason, maxLeaseReason)
	if s := g.State(); !s.Declared || s.Mode != GateHold {
		return g.grant(OverrideOwner, ttl, reason)
	}
	return g.put(lease{owner: OverrideOwner, reason: reason, overrides: true}, ttl, func(GateMode, []lease, *lease) ([]lease, error) { return nil, nil })
}

func (g *Gate) grant(owner string, ttl time.Duration, reason string) error {
	return g.put(lease{owner: owner, reason: reason}, ttl, func(mode GateMode, others []lease, _ *lease) ([]lease, error) {
		return others, checkMode(mode, GatePermit, "a permit")
	})
}

func checkMode(is, needs GateMode, what string) error {
	if is == needs {
		return nil
	}
	return fmt.Errorf("%w: %s requires \"gate: {mode: %s}\" in the release's starling-release.yaml or for the component in robot.yaml, but the mode is %q", ErrGateMode, what, needs, is)
}

// Hold closes the gate for the duration ttl, or renews the owner's hold. The gate must be in mode
// GateHold. Hold returns once the lease is on disk.
func (g *Gate) Hold(owner string, ttl time.Duration, reason string) error {
	return g.put(lease{owner: owner, reason: reason}, ttl, func(mode GateMode, others []lease, own *lease) ([]lease, error) {
		overridden := slices.ContainsFunc(others, func(l lease) bool { return l.overrides })
		if overridden || own != nil && own.overrides {
			return nil, fmt.Errorf("%w: an operator has permitted an update", ErrLease)
		}
		return others, checkMode(mode, GateHold, "a hold")
	})
}

// Renew gives the owner's hold or permit the duration ttl. Unlike Hold and Grant, it fails with ErrLeaseLost
// if that lease has ended.
func (g *Gate) Renew(owner string, ttl time.Duration) error {
	return g.put(lease{owner: owner}, ttl, func(_ GateMode, others []lease, own *lease) ([]lease, error) {
		if own == nil || own.overrides {
			return nil, fmt.Errorf("%w: %s has no lease, because it has expired or was released", ErrLeaseLost, owner)
		}
		return others, nil
	})
}

// Release gives up the owner's lease, if it has one.
func (g *Gate) Release(owner string) error {
	g.mu.Lock()
	g.leases = slices.DeleteFunc(slices.Clone(g.leases), func(l lease) bool { return l.owner == owner })
	mode := g.mode
	g.mu.Unlock()
	return g.publish(mode)
}

// An admission decides on a new lease. It receives the unexpired leases of the other owners, and the owner's
// own or nil. It returns the other leases that remain.
type admission func(mode GateMode, others []lease, own *lease) ([]lease, error)

// put adds a lease, or replaces that of its owner. An empty reason keeps the earlier one.
func (g *Gate) put(l lease, ttl time.Duration, admit admission) error {
	mode, err := g.add(l, ttl, admit)
	if err != nil {
		return err
	}
	return g.publish(mode)
}

func (g *Gate) add(l lease, ttl time.Duration, admit admission) (GateMode, error) {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	valid := lists.Filter(g.leases, func(old lease) bool { return old.until.After(now) })
	own := lists.FirstPointer(valid, func(old lease) bool { return old.owner == l.owner })
	others, err := admit(g.mode, lists.Filter(valid, func(old lease) bool { return old.owner != l.owner }), own)
	switch {
	case err != nil:
		return g.mode, err
	case !manifest.ValidName(l.owner) || ttl <= 0 || ttl > MaxLease || len(l.reason) > maxLeaseReason:
		return g.mode, fmt.Errorf("%w: owner %q, duration %v: expected a valid name, a duration of up to %v and a reason of up to 200 bytes", ErrLease, l.owner, ttl, MaxLease)
	case len(others) >= MaxLeases:
		return g.mode, fmt.Errorf("%w: the limit of %d lock holders has been reached", ErrLease, MaxLeases)
	case own != nil:
		l.reason = cmp.Or(l.reason, own.reason)
	}
	l.until = now.Add(ttl)
	g.leases = append(others, l)
	return g.mode, nil
}

// publish signals a change of the leases, and stores them if they are holds.
func (g *Gate) publish(mode GateMode) error {
	g.notify()
	if mode == GateHold {
		return g.store()
	}
	return nil
}

func (g *Gate) notify() {
	async.Signal(g.changed)
	async.Signal(g.held)
}

// State returns the gate's current state.
func (g *Gate) State() GateState {
	now := time.Now()
	g.mu.Lock()
	s := GateState{Mode: g.mode, Open: g.mode != GatePermit, Declared: g.follows && g.mode != g.fallback}
	leases := g.leases
	g.mu.Unlock()
	for _, l := range leases {
		if !l.until.After(now) {
			continue
		}
		s.Leases = append(s.Leases, Lease{Owner: l.owner, Reason: l.reason, Left: l.until.Sub(now)})
		if l.until.After(s.Next) {
			s.Next = l.until // the state changes when the last lease expires
		}
		if s.Mode == GateHold && !l.overrides {
			s.Open, s.Reason = false, "held by "+l.owner
			if l.reason != "" {
				s.Reason += ": " + l.reason
			}
		}
	}
	if s.Mode == GatePermit {
		s.Open = len(s.Leases) > 0
		if !s.Open {
			s.Reason = "no permit"
		}
	}
	return s
}
