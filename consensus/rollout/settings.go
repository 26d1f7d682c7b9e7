package rollout

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// From IntermittentLevel on, the rollout of a program can carry a release of the fleet configuration
// (Plan.Settings). The settings share the fate of the program's release: they become active, are kept
// and are blocked with it.

// maxPairs bounds State.Pairs. At the bound the oldest entry is dropped.
const maxPairs = 16

// A pair records that the rollout of a release has carried settings.
type pair struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Release   manifest.Ref
	Settings  manifest.Ref
}

// IncludeSettings makes the rollout carry a release of the fleet configuration, and updates the plan's
// Format to match. The argument from is the active release of the fleet configuration, or zero.
func (p *Plan) IncludeSettings(settings, from manifest.Ref) {
	p.Settings, p.SettingsFrom = settings, from
	p.Format = p.minFormat()
}

// checkSettings reports each problem with the plan's settings by calling the function bad.
func (p *Plan) checkSettings(bad func(string, ...any)) {
	switch {
	case p.Settings == manifest.Ref{} && p.SettingsFrom == manifest.Ref{}:
	case p.Settings.IsZero() || !manifest.ValidVersion(p.Settings.Version) || p.Settings.Counter == 0:
		bad("no release of the settings is named")
	case p.Component == fleetconfig.Component || p.Component == manifest.AgentComponent:
		bad("a rollout of %s cannot include settings", p.Component)
	case len(p.Choice.Only) > 0:
		bad("a rollout that is limited to some robots cannot include settings")
	case p.isDowngrade():
		bad("a rollout of an older release cannot include settings")
	case p.Settings.Counter <= p.SettingsFrom.Counter:
		bad("the settings %s are not newer than the active settings %s", p.Settings, p.SettingsFrom)
	}
}

// changesSettings reports whether the rollout installs a release of the fleet configuration.
func (p *Plan) changesSettings() bool {
	return p.Component == fleetconfig.Component || !p.Settings.IsZero()
}

// settingsRollout returns the open rollout that installs settings, or nil.
func (s *State) settingsRollout() *Rollout {
	return lists.First(s.openRollouts(), func(r *Rollout) bool { return r.Plan.changesSettings() })
}

// activeSettings returns the active release of the fleet configuration, or zero.
func (s *State) activeSettings() manifest.Ref {
	if c := s.component(fleetconfig.Component); c != nil {
		return c.Active
	}
	return manifest.Ref{}
}

// mayStartSettings is the part of mayStart that concerns carried settings, those of p or of another rollout.
func (s *State) mayStartSettings(p *Plan) error {
	replaced, from := s.replaced(p), s.activeSettings()
	if r := s.settingsRollout(); r != nil && r.Plan.Component != p.Component && p.changesSettings() {
		return fmt.Errorf("%w: rollout %d (%s %s) changes the settings too, and is %s; wait for it to end, or roll it back",
			ErrBusy, r.ID, r.Plan.Component, r.Plan.Release.Version, terms.Status(r.Status.String()))
	}
	switch {
	case replaced == nil || replaced.Plan.Settings.IsZero():
	case p.From == replaced.Plan.Release:
		from = replaced.Plan.Settings
	case replaced.Batch > 0 && p.Settings.Counter < replaced.Plan.Settings.Counter: // the canaries would test another pair
		return fmt.Errorf("%w: some robots have %s from rollout %d; include those or newer settings, or roll back rollout %[3]d first",
			ErrForbidden, fleetconfig.DescribeVersion(replaced.Plan.Settings.Version), replaced.ID)
	}
	if p.Settings.IsZero() {
		return nil
	}
	name, components := fleetconfig.DescribeVersion(p.Settings.Version), len(s.Components)
	for _, c := range []string{p.Component, fleetconfig.Component} {
		if s.component(c) == nil {
			components++
		}
	}
	newer := func(k Kept) bool { return k.Component == fleetconfig.Component && k.Counter > p.Settings.Counter }
	switch {
	case components > order.MaxComponents:
		return fmt.Errorf("%w: a swarm supports at most %d components", ErrFull, order.MaxComponents)
	case p.SettingsFrom != from:
		return fmt.Errorf("%w: the active settings have changed from %s to %s since the plan was created; create a new plan", ErrStale, p.SettingsFrom, from)
	case slices.ContainsFunc(s.Kept, newer):
		return fmt.Errorf("%w: some robots have settings that are newer than %s and would keep them; create a new plan", ErrForbidden, name)
	case s.quarantined(p.Settings.Digest) && !p.DespiteQuarantine:
		return fmt.Errorf("%w: %s was rolled back and is blocked; create a new plan", ErrForbidden, name)
	}
	return nil
}

// recordPair records the settings that the new rollout of p carries. It drops the pairs whose settings
// no robot can have any more, and those of other components whose settings p installs.
func (s *State) recordPair(p *Plan) {
	all := slices.DeleteFunc(slices.Clone(s.Pairs), func(x pair) bool {
		if x.Settings == p.Release || x.Settings == p.Settings && (x.Component != p.Component || x.Release == p.Release) {
			return true
		}
		r := s.settingsRollout()
		return x.Settings != s.activeSettings() && (r == nil || r.Plan.Settings != x.Settings) &&
			!slices.ContainsFunc(s.Kept, func(k Kept) bool { return k.Digest == x.Settings.Digest })
	})
	if !p.Settings.IsZero() {
		s.addComponent(fleetconfig.Component)
		s.unblock(p.Settings.Digest)
		all = append(all, pair{Component: p.Component, Release: p.Release, Settings: p.Settings})
	}
	s.setPairs(all)
}

func (s *State) setPairs(all []pair) {
	if s.Pairs = all[max(0, len(all)-maxPairs):]; len(all) == 0 {
		s.Pairs = nil // matches the decoded form
	}
}

// activateSettings makes the settings that p carries active, if any. From then on, only the release of p
// takes them along in a rollback.
func (s *State) activateSettings(p *Plan) {
	if p.Settings.IsZero() {
		return
	}
	c := s.component(fleetconfig.Component)
	c.Previous, c.Active = c.Active, p.Settings
	s.setFallbacks(c.Name, nil)
	s.dropKept(c)
	s.setPairs(slices.DeleteFunc(slices.Clone(s.Pairs), func(x pair) bool { return x.Settings == p.Settings && x.Release != p.Release }))
}

// blockCarried blocks the settings that were rolled out with a release, unless they are active.
func (s *State) blockCarried(release manifest.Digest) {
	for _, x := range s.Pairs {
		if x.Release.Digest == release && x.Settings != s.activeSettings() {
			s.quarantine(fleetconfig.Component, x.Settings)
		}
	}
}

// rollBackCarried follows a rollback of the active release of c. It rolls back the active settings if
// they came with a release that is newer than the target. Settings that were applied later stay.
func (s *State) rollBackCarried(c *order.Component) {
	for _, x := range s.Pairs {
		if x.Component == c.Name && x.Release.Counter > c.Active.Counter && x.Settings == s.activeSettings() {
			s.withdrawSettings(x.Settings)
		}
	}
}

// withdrawSettings blocks a release of the fleet configuration, unless it has to stay active.
func (s *State) withdrawSettings(settings manifest.Ref) {
	c := s.component(fleetconfig.Component)
	if c == nil {
		return
	}
	if was := c.Active; leaveSettings(c, settings, s.quarantined) {
		if s.quarantine(c.Name, settings); was == settings {
			s.setFallbacks(c.Name, nil)
			s.blockAbandoned(c.Name)
		}
	}
}

// leaveSettings returns the fleet configuration c to its previous release if the given settings are
// active. After the first settings, none are active. It reports false if the settings must stay active,
// because the previous ones may not run.
func leaveSettings(c *order.Component, settings manifest.Ref, blocked func(manifest.Digest) bool) bool {
	if c.Active != settings {
		return true
	}
	if c.Previous.Counter < c.Floor || !c.Previous.IsZero() && blocked(c.Previous.Digest) {
		return false
	}
	c.Active, c.Previous = c.Previous, manifest.Ref{}
	return true
}

// checkSettingsInUse returns an error if a rollback has withdrawn settings that an open rollout installs
// or builds on. The argument was is the active settings before the rollback.
func (s *State) checkSettingsInUse(was manifest.Ref) error {
	r := s.settingsRollout()
	if s.Level >= feature.CarriedSettings && r != nil && (s.activeSettings() != was || s.carriesBlocked(r)) {
		return fmt.Errorf("%w: this would also roll back settings that rollout %d (%s %s) builds on; roll back rollout %[2]d first", ErrBusy, r.ID, r.Plan.Component, r.Plan.Release.Version)
	}
	return nil
}

// carriesBlocked reports whether the open rollout r would go on to install settings that are blocked.
func (s *State) carriesBlocked(r *Rollout) bool {
	return r.Status != order.RollingOff && !r.Plan.Settings.IsZero() && s.quarantined(r.Plan.Settings.Digest)
}

// lacksSettingsFailure reports whether h shows that the settings of s.Rollout have failed on a robot that
// does not count as failed yet. That happens if the settings break another of the robot's programs.
func (s *State) lacksSettingsFailure(h *member.Health) bool {
	r := s.Rollout
	return h.Component == fleetconfig.Component && h.Result == member.Failed && !r.Plan.Settings.IsZero() && h.Release == r.Plan.Settings.Digest &&
		r.Opened.Has(int(h.Robot)) && !s.predates(h) && !s.isEarlierAttempt(h, h.Release) && s.statusOf(h.Robot) != failed
}

// mergeSettingsFailure makes the robot of h count as failed. The rest of its record describes the program.
func (s *State) mergeSettingsFailure(h *member.Health) {
	r := s.Rollout
	at, found := r.record(h.Robot)
	if !found {
		r.Records = slices.Insert(r.Records, at, Record{Robot: h.Robot, Boot: uint16(h.Boot), SeenAt: s.Clock})
	}
	s.markFailed(&r.Records[at], h, legacy.RecordFailed)
}

// needsExplicitFailure reports whether a robot of s.Rollout counts as failed only if it reports a failure.
// A robot also leaves new settings if its program may have crashed for another reason.
func (s *State) needsExplicitFailure() bool {
	return s.Level >= settingsNeedExplicitFailure && s.Rollout.Plan.Component == fleetconfig.Component
}
