package robotconfig

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// Targets derives the target of each component by itself.
type Targets interface {
	// Assigned returns the event that the order implies for a component. A release's need of settings is
	// met by those with the counter settings.
	Assigned(ctx context.Context, v *verified.View, component string, running manifest.Ref, settings uint64) (update.Event, error)
	// Towards returns the event for a given target.
	Towards(ctx context.Context, v *verified.View, component string, running manifest.Ref, t rollout.Target, settings uint64) (update.Event, error)
	// Carried returns the settings that the rollout in the order carries with a release, or zero.
	Carried(ctx context.Context, v *verified.View, release manifest.Ref) (manifest.Ref, error)
}

// A Pairing combines the targets of the programs and of the settings, so that a program whose release and
// values both change restarts once. See package pair.
type Pairing struct {
	sv      *Service
	targets Targets
	turn    chan struct{} // semaphore that serializes decisions
	// unmasked is set when an override of a running program was removed, until the program is restarted.
	unmasked atomic.Bool
}

// A goal is the version of the settings that a program should switch to.
type goal struct {
	release manifest.Ref // zero for no settings
	due     bool         // it differs from the committed version, and the robot should take it
	allowed bool         // the robot may switch now
	carried bool         // the rollout of the program's release carries it
	kind    update.Kind
}

// Wanted returns the event for a component that runs the given release.
func (pg *Pairing) Wanted(ctx context.Context, v *verified.View, name string, running manifest.Ref) (update.Event, error) {
	sv := pg.sv
	own := sv.Programs.Config.Load()
	switch {
	case sv.Programs.RunConfig == nil, name == manifest.AgentComponent, v.Order == nil, v.Order.Level > sv.Cluster.Level(),
		v.Order.Component(fleetconfig.Component) == nil:
		return pg.targets.Assigned(ctx, v, name, running, 0)
	case own == nil: // the component is being created, and then wakes the programs
		e, err := pg.targets.Assigned(ctx, v, name, running, 0)
		if w, ok := e.(update.Wanted); ok && w.Kind != update.Revert {
			e = awaitingSettings(w)
		}
		return e, err
	case name == fleetconfig.Component:
		return pg.settingsWanted(ctx, v, own)
	}
	settings, err := pg.settingsTarget(ctx, v, own)
	if err != nil { // a rollback must not depend on the documents of the settings
		if !v.RolledBack(v.Self, name, running.Digest) {
			return nil, err
		}
		return pg.targets.Assigned(ctx, v, name, running, 0)
	}
	d, err := pg.decide(ctx, v, own, sv.Programs.Named(name), settings)
	return d.event, err
}

// settingsTarget returns the event that the order implies for the settings. If a program has already committed
// a release with newer settings, the event names those.
func (pg *Pairing) settingsTarget(ctx context.Context, v *verified.View, own *component.Runner) (update.Event, error) {
	s := own.Status()
	e, err := pg.targets.Assigned(ctx, v, fleetconfig.Component, s.Released(), 0)
	if err != nil {
		return nil, err
	}
	newest := s.Released()
	w, wanted := e.(update.Wanted)
	if wanted && (w.MayArm || w.Kind != update.Rollout) {
		newest = w.Release
	}
	for _, ahead := range pg.inUse(own) {
		if ahead.Counter > newest.Counter && !v.Order.Quarantined(ahead.Digest) {
			t := rollout.Target{Cause: rollout.InRollout, Release: ahead, May: rollout.MayArm}
			return pg.targets.Towards(ctx, v, fleetconfig.Component, s.Released(), t, 0)
		}
	}
	return e, nil
}

// inUse returns the settings that committed releases run with in place of the committed settings.
func (pg *Pairing) inUse(own *component.Runner) (all []manifest.Ref) {
	if linked := pg.sv.slots[own.Status().CommittedSlot()].Load(); linked != nil {
		for _, r := range pg.sv.Programs.Components {
			if s, ok := pg.sv.pairs.get(r.Name()).Overrides.Lookup(r.Status().Committed.Digest, linked.document); ok {
				all = append(all, s.Release)
			}
		}
	}
	return all
}

// follows reports whether a program has already passed its trial with the given settings.
func (pg *Pairing) follows(settings manifest.Ref) bool {
	return slices.Contains(pg.inUse(pg.sv.Programs.Config.Load()), settings)
}

// completes reports whether a switch to the given settings follows a program, and restarts no other.
func (pg *Pairing) completes(settings manifest.Ref) bool {
	return pg.follows(settings) && len(pg.sv.affectedBySwitch()) == 0
}

// settingsWanted returns the event for the settings. They wait while a program switches to them.
func (pg *Pairing) settingsWanted(ctx context.Context, v *verified.View, own *component.Runner) (update.Event, error) {
	target, err := pg.settingsTarget(ctx, v, own)
	if err != nil {
		return nil, err
	}
	e, waits := target, ""
	for _, r := range pg.sv.Programs.Components {
		d, err := pg.decide(ctx, v, own, r, target)
		if err != nil {
			return nil, err
		}
		if d.goal.carried && d.goal.due && own.Status().Phase != member.Trial {
			t := rollout.Target{Cause: rollout.InRollout, Release: d.goal.release, May: rollout.MayFetch}
			if e, err = pg.targets.Towards(ctx, v, fleetconfig.Component, own.Status().Released(), t, 0); err != nil {
				return nil, err
			}
		}
		if d.settingsWait != "" {
			waits = d.settingsWait
		}
	}
	w, ok := e.(update.Wanted)
	if !ok {
		return e, nil
	}
	if waits != "" && w.Waits == "" {
		w.WaitsCode, w.Waits = cause.AwaitsProgram, waits
	}
	if pg.completes(w.Release) {
		w.MinHealthy = time.Second
	}
	return w, nil
}

// A decision is the result of combining the targets of one program and of the settings.
type decision struct {
	event        update.Event // for the program
	goal         goal
	settingsWait string // why the settings must not switch by themselves, if so
}

// goalOf converts the event for the settings. Settings that the robot cannot install are not due.
func goalOf(e update.Event, s component.Snapshot) goal {
	switch w := e.(type) {
	case update.Back:
		return goal{due: true, allowed: true, kind: update.Revert}
	case update.Wanted:
		_, staged := s.SlotOf(w.Release)
		if w.Variant != nil && w.Waits == "" && (w.MayArm || w.Kind != update.Rollout) && (staged || !s.HasFailed(w.Release.Digest)) {
			return goal{release: w.Release, due: w.Release != s.Committed, allowed: w.MayArm, kind: w.Kind}
		}
	}
	return goal{release: s.Released()}
}

// decide combines the targets, and stores the overrides that the result needs.
func (pg *Pairing) decide(ctx context.Context, v *verified.View, own, r *component.Runner, settings update.Event) (d decision, err error) {
	d.goal = goalOf(settings, own.Status())
	if d.event, err = pg.targets.Assigned(ctx, v, r.Name(), r.Status().Released(), d.goal.release.Counter); err != nil {
		return d, err
	}
	w, due := d.event.(update.Wanted)
	due = due && w.Variant != nil && !w.Unconfigured && w.Release != r.Status().Committed
	if due && w.Kind == update.Rollout {
		carried, err := pg.targets.Carried(ctx, v, w.Release)
		if err != nil {
			return d, err
		}
		if due = w.MayArm; !carried.IsZero() && (w.MayArm || !d.goal.due) {
			d.goal, due = goal{release: carried, due: carried != own.Status().Committed, allowed: true, carried: true}, true
		}
		w.Unconfigured = !due && !carried.IsZero()
		d.event = w
	}
	_, staged := own.Status().SlotOf(d.goal.release)
	overtakes := w.Kind == update.Revert && d.goal.due && d.goal.kind != update.Revert && !(staged && d.goal.allowed) // a rollback is urgent
	independent := !d.goal.carried && !canRestart(r) && r.Status().Installed()
	if due && (overtakes || independent) {
		d.goal = goal{release: own.Status().Released()}
	}
	select {
	case pg.turn <- struct{}{}:
		defer func() { <-pg.turn }()
	case <-ctx.Done():
		return d, ctx.Err()
	}
	s := r.Status()
	switch {
	case s.Switching(): // its values must not change now
		_, joint := pg.sv.pairs.get(r.Name()).Overrides.Lookup(s.Release.Digest, pg.sv.linkedDocument())
		if joint && s.Installed() || !s.Installed() && d.goal.due && d.goal.kind == update.Rollout {
			d.settingsWait = fmt.Sprintf("%s %s", r.Name(), s.Release.Version)
		}
		if w, ok := d.event.(update.Wanted); ok {
			w.Paired = joint
			d.event = w
		}
		return d, nil
	case !due:
		_, back := d.event.(update.Back)
		if back || s.RolledBackByHand() && !d.goal.due {
			return d, nil
		}
		return d, pg.keepRelease(own, r, d.goal)
	case s.RolledBackByHand() && s.HasFailed(w.Release.Digest) && w.Kind != update.Rollout:
		return d, nil // the technician's choice stays, and new settings apply to it
	}
	d.event, d.settingsWait, err = pg.changeRelease(ctx, own, r, w, d.goal)
	if overtakes && !independent { // the next decision pairs them, once they are staged
		d.settingsWait = fmt.Sprintf("%s %s", r.Name(), w.Release.Version)
	}
	return d, err
}

// resolve returns a program's values in a release of the settings, or nil if that is not staged.
func (pg *Pairing) resolve(own *component.Runner, program string, release manifest.Ref) (pair.Settings, *values) {
	v := &version{}
	if !release.IsZero() {
		slot, ok := own.Status().SlotOf(release)
		if v = pg.sv.slots[slot].Load(); !ok || v == nil {
			return pair.Settings{}, nil
		}
	}
	return pair.Settings{Release: release, Document: v.document, Values: v.of(program).digest}, v.of(program)
}

// keepRelease removes an override that would keep a program that stays on its release from getting its
// target settings. It also keeps the offered pair up to date.
func (pg *Pairing) keepRelease(own, r *component.Runner, g goal) error {
	to, x := pg.resolve(own, r.Name(), g.release)
	if x == nil {
		return nil
	}
	p, release := pg.sv.pairs.get(r.Name()), r.Status().Committed.Digest
	_, masked := p.Overrides.Lookup(release, to.Document)
	target, linked := pair.Pair{Release: release, Settings: to}, to.Document == pg.sv.linkedDocument()
	if linked && p.Offered.Release == release && p.Offered.Settings.Values != to.Values { // a later failure is one with these values
		p.Offered, p.Failed = target, nil
	}
	p.Overrides, _ = p.Overrides.Prepare(target, target)
	switch err := pg.sv.pairs.set(r.Name(), p); {
	case err != nil && masked:
		return fmt.Errorf("store the settings of %s: %w", r.Name(), err)
	case err != nil: // costs at most one retry, so it must not block a rollback on a full disk
		pg.sv.Log.Warn("cannot record the values that the release runs with", "component", r.Name(), "err", err)
		return nil
	case !masked:
		return nil
	}
	if linked {
		pg.unmasked.Store(true)
	}
	pg.sv.OnChange()
	return nil
}

// changeRelease prepares a program's switch to w with the settings g. It returns the event for the program,
// and the reason for which the settings wait, if they do.
func (pg *Pairing) changeRelease(ctx context.Context, own, r *component.Runner, w update.Wanted, g goal) (_ update.Wanted, settingsWait string, err error) {
	name, s, c := r.Name(), r.Status(), own.Status()
	awaited := fmt.Sprintf("%s %s", name, w.Release.Version)
	linked, has := pg.resolve(own, name, c.Released())
	to, gets := pg.resolve(own, name, g.release)
	switch {
	case has == nil && (!g.due || w.Kind == update.Revert): // the driver keeps the values of the last start
		return w, "", nil
	case has == nil:
		return awaitingSettings(w), "", nil
	case gets == nil && c.HasFailed(g.release.Digest):
		w.Unconfigured, w.WaitsCode, w.Waits = true, cause.AwaitsComponent, "settings version "+g.release.Version+", which did not install"
		return w, "", nil
	case gets == nil:
		return awaitingSettings(w), awaited, nil
	case c.Switching() && s.Installed() && pg.sv.Testing(name): // the result of that trial decides
		return awaitingSettings(w), "", nil
	case !s.Installed() && len(missingSecrets(r, gets)) > 0:
		w.Unconfigured, w.WaitsCode, w.Waits = true, cause.AwaitsSecrets, strings.Join(missingSecrets(r, gets), ", ")
		return w, when(g.due && g.kind == update.Rollout, awaited), nil
	}
	from, target := pair.Pair{Release: s.Committed.Digest, Settings: linked}, pair.Pair{Release: w.Release.Digest, Settings: to}
	p := pg.sv.pairs.get(name)
	offered := p.Offered
	if offered.Release != target.Release {
		offered.Settings = p.Overrides.Effective(from) // unknown, so assume that the release ran with the present values
	}
	p.Overrides, w.Paired = p.Overrides.Prepare(from, target)
	if err = pg.sv.pairs.set(name, p, has, gets); err == nil && w.MayArm {
		err = pg.offer(ctx, own, r, offered, target)
	}
	switch {
	case err != nil && w.Kind == update.Revert: // a rollback proceeds on a full disk
		pg.sv.Log.Error("cannot store the settings for the rollback", "component", name, "err", err)
		return w, "", nil
	case err != nil:
		return w, "", fmt.Errorf("store the settings of %s: %w", name, err)
	case w.Paired && !g.allowed:
		return awaitingSettings(w), awaited, nil
	case r.Status().HasFailed(target.Release) && len(pg.sv.affectedBySwitch()) > 0: // other programs need them
		return w, "", nil
	case r.Status().HasFailed(target.Release):
		awaited += ", which failed here with these values"
	}
	if !s.Installed() { // settings that are still rolling out must be tried with a program
		return w, when(g.due && g.kind == update.Rollout, awaited), nil
	}
	return w, when(w.Paired, awaited), nil
}

// offer records that a program may switch to a pair. A failure of only its release, or only its settings, is
// no reason to refuse a pair that has not been tried, so offer requests retries. Settings that have failed
// with another program would fail again.
func (pg *Pairing) offer(ctx context.Context, own, r *component.Runner, before, now pair.Pair) error {
	p, failed := pg.sv.pairs.get(r.Name()), r.Status().HasFailed(now.Release)
	if p.Offered.Release != now.Release {
		p.Failed = nil
	}
	if failed && !slices.Contains(p.Failed, before.Settings.Values) {
		p.Failed = append(slices.Clone(p.Failed[max(0, len(p.Failed)+1-maxFailedValues):]), before.Settings.Values)
	}
	if failed && !slices.Contains(p.Failed, now.Settings.Values) {
		if err := r.Dispatch(ctx, update.Retry{Release: now.Release, Reason: "retry with new settings"}); err != nil {
			return err
		}
	}
	settings, c := now.Settings.Release.Digest, own.Status()
	if before.Release != now.Release && (c.HasFailed(settings) || c.Cause.Code == cause.Inconclusive) && !pg.sv.started.get(r.Name()).Cleared {
		if err := own.Dispatch(ctx, update.Retry{Release: settings, Reason: "retry with a new release"}); err != nil {
			return err
		}
	}
	p.Offered = now
	return pg.sv.pairs.set(r.Name(), p)
}

// awaitingSettings makes a program wait until the settings of its next release are on the robot.
func awaitingSettings(w update.Wanted) update.Wanted {
	if w.Unconfigured = true; w.Waits == "" {
		w.WaitsCode, w.Waits = cause.AwaitsSettings, "its settings"
	}
	return w
}

func when(on bool, text string) string {
	if on {
		return text
	}
	return ""
}
