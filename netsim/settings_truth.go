package netsim

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/update"
)

// robotSettings is the ground truth of the settings on one robot. The node has its own driver for
// them, so the simulator reads their switches from the robot's disk. It records these for a payload
// that never runs, so that the invariants and reports treat settings like any other release.
//
// A nil *robotSettings belongs to a scenario without settings. Its methods do nothing.
type robotSettings struct {
	p *payload

	reading sync.Mutex  // serializes refresh
	slot    update.Slot // guarded by reading: the slot that the link last pointed to

	mu       sync.Mutex
	programs map[*payload]givenValues // guarded by mu
}

// givenValues describes the values that a program has last received.
type givenValues struct {
	values    map[string]string
	behaviour scenario.Behaviour // caused by the values; zero if they cause none
	changed   bool               // the program has had other values before
}

// addSettings gives the robot a payload for the settings, if the scenario has any.
func (w *World) addSettings(r *robot) {
	if !w.hasSettings() {
		return
	}
	p := &payload{Driver: installtest.New(filepath.Join(r.cfg.Dir, "slots", fleetconfig.Component), nil), r: r, w: w, component: fleetconfig.Component}
	r.payloads, r.settings = append(r.payloads, p), &robotSettings{p: p, programs: map[*payload]givenValues{}}
}

func (w *World) hasSettings() bool {
	return slices.ContainsFunc(w.scenario.Releases, func(s scenario.Release) bool { return s.IsSettings() })
}

// followOrders passes each order of a node to the checker until the node stops. The checker needs them
// to know which settings were rolled out.
func (w *World) followOrders(l *nodeRun) {
	for {
		changed := l.node.Changed()
		w.checks.OnOrder(l.node.View())
		select {
		case <-changed:
		case <-l.ctx.Done():
			return
		}
	}
}

func (p *payload) isSettings() bool { return p.component == fleetconfig.Component }

// begin records the placeholder with which every robot starts, and which has no values.
func (s *robotSettings) begin() {
	if s == nil {
		return
	}
	t := s.p.w.truth
	t.mu.Lock()
	*t.stateLocked(s.p) = invariant.PayloadState{Running: update.Packaged, Committed: update.Packaged, Ran: []manifest.Digest{update.Packaged.Digest}}
	t.mu.Unlock()
	s.p.w.checks.OnCommit(s.p.checked, invariant.PayloadState{}, install.Payload{Slot: update.A, Release: update.Packaged})
}

// refresh records any switch or commit since its last call. It is called at each step of an update,
// at each start of a program, and once a second.
func (s *robotSettings) refresh() {
	if s == nil || s.p.r.running() == nil {
		return
	}
	s.reading.Lock()
	defer s.reading.Unlock()
	p, t := s.p, s.p.w.truth
	now, committed, ok := s.read()
	if !ok {
		return
	}
	exact.As(0, func() {
		if now.Slot != s.slot {
			s.slot = now.Slot
			t.onActivate(p, now, committed)
		}
		if committed && t.stateOf(p).Committed != now.Release {
			t.onCommit(p, now)
		}
		if t.stateOf(p).Running != now.Release { // after a boot
			t.onStart(p, now)
		}
	})
}

// noteStaged records that settings are ready to be activated, if the update has reached that step.
func (s *robotSettings) noteStaged(step string) {
	if s == nil || step != fleetconfig.Component+"/"+member.Staged.String() {
		return
	}
	if rec, err := s.record(); err == nil { // a fault may have damaged the file
		s.p.w.checks.OnInstall(s.p.checked, rec.Target)
	}
}

func (s *robotSettings) record() (update.Record, error) {
	return recordfile.New(filepath.Join(s.p.r.cfg.Dir, "state", fleetconfig.Component, "record"), fleetconfig.Component).Load()
}

// read returns the linked slot, and whether it is committed. The result ok is false if a fault has
// damaged the files.
func (s *robotSettings) read() (now install.Payload, committed, ok bool) {
	dir := s.p.r.cfg.Dir
	link, err := os.Readlink(filepath.Join(dir, "slots", fleetconfig.Component, "current"))
	if os.IsNotExist(err) {
		return install.Payload{Slot: update.A, Release: update.Packaged}, true, true
	}
	slot, unknown := update.ParseSlot(link)
	rec, unread := s.record()
	return install.Payload{Slot: slot, Release: rec.Slots[slot].Release}, slot == rec.Committed, unknown == nil && unread == nil && rec.HasCommitted
}

// appliedTo returns the settings that a release has for a program, and their values.
func (w *World) appliedTo(p *payload, settings manifest.Ref) (map[string]scenario.Setting, map[string]string) {
	rel := w.release(settings.Digest)
	if rel == nil {
		return nil, nil
	}
	applied, _ := rel.settings.appliedTo(p)
	values := map[string]string{}
	for name, s := range applied {
		values[name] = s.Value
	}
	return applied, values
}

// effectOf returns the behaviour that values cause in a release of the program p. It is zero if they
// cause none.
func (w *World) effectOf(p *payload, rel *release, values map[string]string) (b scenario.Behaviour) {
	if rel != nil && !rel.spec.Accepts(values) {
		return scenario.Behaviour{Kind: scenario.CrashAfter, After: rejectionTakes}
	}
	for _, r := range w.built() {
		if r.settings == nil || !slices.ContainsFunc(r.spec.Settings, isBadSetting) {
			continue
		}
		applied, all := w.appliedTo(p, r.Ref())
		for _, name := range slices.Sorted(maps.Keys(applied)) {
			if isBadSetting(applied[name]) && maps.Equal(all, values) {
				b = applied[name].Behaviour
			}
		}
	}
	return b
}

// rejectionTakes is how long a program runs before it exits because of a missing or unknown variable.
const rejectionTakes = 500 * time.Millisecond

// awaitsSecret implements invariant.Program.AwaitsSecret.
func (p *payload) awaitsSecret() bool {
	if p.r.settings == nil || len(p.w.truth.stateOf(p).Ran) > 0 {
		return false
	}
	rel := p.w.release(p.w.truth.stateOf(p.r.settings.p).Running.Digest)
	if rel == nil {
		return false
	}
	_, unsealed := rel.settings.appliedTo(p)
	return unsealed
}

// onLaunch records and checks the release and values that a driver call passes to the program p. The
// program starts with them now, or at its next manual start.
func (s *robotSettings) onLaunch(p *payload, what install.Payload) {
	if s == nil {
		return
	}
	s.refresh()
	w, before := p.w, s.given(p)
	state, program := w.truth.stateOf(s.p), w.truth.stateOf(p)
	running, runs := p.Running()
	l := invariant.Launch{Release: what.Release, Values: before.values, Kept: what.Config == nil, Settings: state.Running, Restart: runs && running.Release == what.Release}
	if g := p.r.group; g != nil {
		l.SwitchTakes = g.Device.Switch * time.Duration(len(w.payloadsOf(p.r.name)))
	}
	if !l.Kept {
		l.Values = what.Config.Values
	}
	if v := p.r.lastView(); len(program.Ran) == 0 && state.Running == update.Packaged && v != nil && v.Order != nil {
		c := v.Order.Component(fleetconfig.Component)
		if c != nil && !c.Active.IsZero() && !v.Order.Quarantined(c.Active.Digest) && !slices.Contains(state.Ran, c.Active.Digest) {
			_, active := w.appliedTo(p, c.Active)
			l.Skipped = !maps.Equal(l.Values, active)
		}
	}
	changes := invariant.DifferentValues(before.values, l.Values)
	now := givenValues{values: l.Values, behaviour: w.effectOf(p, w.release(what.Release.Digest), l.Values), changed: before.changed || len(changes) > 0 && len(program.Ran) > 0}
	s.mu.Lock()
	s.programs[p] = now
	s.mu.Unlock()
	exact.As(0, func() {
		if len(changes) > 0 {
			w.truth.note(p.r.name, "values", "%s %s gets new values of %v while settings %s are linked", p.component, what.Release.Version, changes, state.Running.Version)
		}
		w.checks.OnLaunch(p.checked, l)
	})
}

// given returns what the program p has last received.
func (s *robotSettings) given(p *payload) givenValues {
	if s == nil {
		return givenValues{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.programs[p]
}

// staleValues describes a program whose values differ from the robot's current settings. It returns ""
// if there is none.
func (s *robotSettings) staleValues() string {
	w := s.p.w
	settings := w.truth.stateOf(s.p).Running
	for _, p := range s.p.r.payloads {
		if p.isSettings() || w.truth.stateOf(p).Running.IsZero() {
			continue
		}
		_, want := w.appliedTo(p, settings)
		if wrong := invariant.DifferentValues(s.given(p).values, want); len(wrong) > 0 {
			return fmt.Sprintf("runs %s with other values of %v", p.component, wrong)
		}
	}
	return ""
}
