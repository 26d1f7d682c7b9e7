package install

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	boundedio "github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

var (
	// ErrGateMode is returned for a lease that does not match the gate's mode: a permit in mode
	// hold, or a hold in mode permit. State reports the mode.
	ErrGateMode = errors.New("install: wrong update lock mode")
	// ErrLease is returned for a lease with an invalid owner or duration.
	ErrLease = errors.New("install: invalid lease on the update lock")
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
}

// Gate is the update lock, with which the application controls when the robot may switch to another
// release. It is safe for concurrent use.
//
// A permit, which allows updates, does not survive a restart of this process. A hold, which blocks
// them, does survive. It resumes with the time that it had left when it was last stored, because
// the application could not renew it during the downtime. Run keeps the stored time current.
type Gate struct {
	mode GateMode
	path string // the lease file, in mode hold

	mu     sync.Mutex
	leases []lease // guarded by mu; one per owner

	writing chan struct{} // semaphore that serializes writes of the file

	changed chan struct{} // signalled on every change; capacity 1
	held    chan struct{} // wakes Run after a change; capacity 1
}

// NewGate returns a gate in the given mode. path is the file that stores the leases, and is needed
// only in mode GateHold. If the file is corrupt, the gate stays closed for five minutes.
func NewGate(mode GateMode, path string) (*Gate, error) {
	g := &Gate{mode: mode, path: path, changed: make(chan struct{}, 1), held: make(chan struct{}, 1), writing: make(chan struct{}, 1)}
	switch mode {
	case GateNone, GatePermit:
		return g, nil
	case GateHold:
		if path == "" {
			return nil, errors.New("install: an update lock in mode hold needs a file for its leases")
		}
		g.load()
		return g, nil
	}
	return nil, fmt.Errorf(`install: invalid update lock mode %q: expected "permit", "hold" or none`, mode)
}

// Run stores the remaining time of the holds until ctx is cancelled: when a hold expires, once a
// minute, and before it returns. Without Run, a restart revives an expired hold. Run logs a failed
// write and retries it.
func (g *Gate) Run(ctx context.Context, log *slog.Logger) {
	if g.mode != GateHold {
		return
	}
	timer := time.NewTimer(holdCheckpoint)
	defer timer.Stop()
	for stale := false; ctx.Err() == nil; { // stale: the file may have more time left than the holds
		wait := holdCheckpoint
		g.mu.Lock()
		for _, l := range g.leases {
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

// dropExpired removes the expired leases. It reports whether the gate had any lease.
func (g *Gate) dropExpired() bool {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	had := len(g.leases) > 0
	g.leases = slices.DeleteFunc(slices.Clone(g.leases), func(l lease) bool { return !l.until.After(now) })
	return had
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
func (g *Gate) Override(ttl time.Duration, reason string) error {
	return g.grant(OverrideOwner, ttl, human.OneLine(reason, maxLeaseReason))
}

func (g *Gate) grant(owner string, ttl time.Duration, reason string) error {
	if g.mode != GatePermit {
		return fmt.Errorf("%w: a permit requires \"gate: {mode: permit}\" for the component in robot.yaml, but the mode is %q", ErrGateMode, g.mode)
	}
	return g.put(owner, ttl, reason)
}

// Hold closes the gate for the duration ttl, or renews the owner's hold. The gate must be in mode
// GateHold. Hold returns once the lease is on disk.
func (g *Gate) Hold(owner string, ttl time.Duration, reason string) error {
	if g.mode != GateHold {
		return fmt.Errorf("%w: a hold requires \"gate: {mode: hold}\" for the component in robot.yaml, but the mode is %q", ErrGateMode, g.mode)
	}
	if err := g.put(owner, ttl, reason); err != nil {
		return err
	}
	return g.store()
}

// Release gives up the owner's lease, if it has one.
func (g *Gate) Release(owner string) error {
	g.mu.Lock()
	g.leases = slices.DeleteFunc(slices.Clone(g.leases), func(l lease) bool { return l.owner == owner })
	g.mu.Unlock()
	g.notify()
	if g.mode == GateHold {
		return g.store()
	}
	return nil
}

func (g *Gate) put(owner string, ttl time.Duration, reason string) error {
	if !manifest.ValidName(owner) || ttl <= 0 || ttl > MaxLease || len(reason) > maxLeaseReason {
		return fmt.Errorf("%w: owner %q, duration %v: expected a valid name, a duration of up to %v and a reason of up to 200 bytes", ErrLease, owner, ttl, MaxLease)
	}
	if !g.add(lease{owner, reason, time.Now().Add(ttl)}) {
		return fmt.Errorf("%w: the limit of %d lock holders has been reached", ErrLease, MaxLeases)
	}
	g.notify()
	return nil
}

// add adds l or replaces its owner's lease. It returns false if there are too many leases.
func (g *Gate) add(l lease) bool {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	kept := slices.DeleteFunc(slices.Clone(g.leases), func(old lease) bool { return old.owner == l.owner || !old.until.After(now) })
	if len(kept) >= MaxLeases {
		return false
	}
	g.leases = append(kept, l)
	return true
}

func (g *Gate) notify() {
	async.Signal(g.changed)
	async.Signal(g.held)
}

// State returns the gate's current state.
func (g *Gate) State() GateState {
	s := GateState{Mode: g.mode, Open: g.mode != GatePermit}
	now := time.Now()
	g.mu.Lock()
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
		if g.mode == GateHold {
			s.Open, s.Reason = false, "held by "+l.owner
			if l.reason != "" {
				s.Reason += ": " + l.reason
			}
		}
	}
	if g.mode == GatePermit {
		s.Open = len(s.Leases) > 0
		if !s.Open {
			s.Reason = "no permit"
		}
	}
	return s
}

// leaseFile is the JSON form of the hold leases.
type leaseFile struct {
	Format int         `json:"format"`
	Leases []leaseLine `json:"leases"`
}

type leaseLine struct {
	Owner   string `json:"owner"`
	Reason  string `json:"reason,omitempty"`
	Seconds int64  `json:"seconds"` // time left when the file was written, rounded up
}

// store writes the current leases. Writes are serialized, so an older state never replaces a newer
// one.
func (g *Gate) store() error {
	g.writing <- struct{}{}
	defer func() { <-g.writing }()
	f := leaseFile{Format: 1, Leases: []leaseLine{}}
	for _, l := range g.State().Leases {
		f.Leases = append(f.Leases, leaseLine{l.Owner, l.Reason, int64((l.Left + time.Second - 1) / time.Second)})
	}
	data, err := json.Marshal(f)
	if err != nil {
		return fmt.Errorf("save the update lock: %w", err)
	}
	if err := durable.WriteVital(g.path, data, 0o600); err != nil {
		return fmt.Errorf("save the update lock: %w", err)
	}
	return nil
}

// corruptLeaseHold is how long the gate stays closed if its lease file is unreadable. An
// application that held a lease has this long to renew it.
const corruptLeaseHold = 5 * time.Minute

func (g *Gate) load() {
	data, err := boundedio.ReadHead(g.path, maxLeaseFile+1)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	now := time.Now()
	f, ok := parseLeases(data)
	if err != nil || !ok {
		g.leases = []lease{{"unknown", "cannot read the lease file", now.Add(corruptLeaseHold)}}
		return
	}
	for _, l := range f.Leases {
		g.leases = append(g.leases, lease{l.Owner, l.Reason, now.Add(time.Duration(l.Seconds) * time.Second)})
	}
}

// parseLeases parses a lease file and reports whether it is valid.
func parseLeases(data []byte) (leaseFile, bool) {
	var f leaseFile
	if len(data) > maxLeaseFile || json.Unmarshal(data, &f) != nil || f.Format != 1 || len(f.Leases) > MaxLeases {
		return leaseFile{}, false
	}
	for _, l := range f.Leases {
		if !manifest.ValidName(l.Owner) || l.Seconds < 0 || l.Seconds > int64(MaxLease/time.Second) || len(l.Reason) > maxLeaseReason {
			return leaseFile{}, false
		}
	}
	return f, true
}
