package assign

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/update"
)

// maxFailedValues bounds pair.State.Failed. A release is tried once more with older values.
const maxFailedValues = 8

// A joint combines the targets of one program and of the settings, so that a program whose release and values
// both change restarts once. See package pair.
type joint struct {
	Assignment // of the program
	goal       goal
	awaited    string // the release for which the settings wait, if they must not switch by themselves
}

func describe(c *Component, release manifest.Ref) string { return c.Name + " " + release.Version }

// join combines a program's target with the given event for the settings.
func (f *Facts) join(c *Component, settings update.Event) (j joint) {
	s := f.Settings
	j.goal = s.goalOf(settings)
	if j.Assignment = f.alone(c, j.goal.release.Counter); j.Undecided() {
		return j
	}
	w, wanted := j.Event.(update.Wanted)
	due := wanted && w.Variant != nil && !w.Unconfigured && w.Release != c.Committed
	if due && w.Kind == update.Rollout {
		carried := f.carried(w.Release)
		if due = w.MayArm; !carried.IsZero() && (w.MayArm || !j.goal.due) {
			j.goal, due = goal{release: carried, due: carried != s.Committed, allowed: true, carried: true}, true
		}
		w.Unconfigured = !due && !carried.IsZero()
		j.Event = w
	}
	overtakes := w.Kind == update.Revert && j.goal.due && j.goal.kind != update.Revert && !(s.isStaged(j.goal.release) && j.goal.allowed) // a rollback is urgent
	independent := !j.goal.carried && !c.Restartable && c.Installed
	if due && (overtakes || independent) {
		j.goal = goal{release: s.Runs}
	}
	_, back := j.Event.(update.Back)
	switch {
	case c.switching(): // its values must not change now
		_, w.Paired = c.Pairs.Overrides.Lookup(c.Release.Digest, s.Linked)
		if w.Paired && c.Installed || !c.Installed && j.goal.rollingOut() {
			j.awaited = describe(c, c.Release)
		}
		if wanted {
			j.Event = w
		}
	case !due && (back || c.RolledBackByHand && !j.goal.due):
	case !due:
		f.keepRelease(c, &j)
	case c.RolledBackByHand && c.hasFailed(w.Release.Digest) && w.Kind != update.Rollout: // the technician's choice stays, and new settings apply to it
	case !j.goal.due && f.retriesWith(c, w.Release, settings):
		j.Event = awaitingSettings(w)
	default:
		f.changeRelease(c, w, &j)
		if overtakes && !independent { // the next decision pairs them, once they are staged
			j.awaited = describe(c, w.Release)
		}
	}
	return j
}

// retriesWith reports whether a release has failed with the present values, and its ban was lifted for the settings
// in the event e. Their batch may close before the program's turn, which must not lead to the failed pair again.
func (f *Facts) retriesWith(c *Component, release manifest.Ref, e update.Event) bool {
	w, wanted := e.(update.Wanted)
	offered, failed := c.Pairs.Offered, c.Pairs.Failed
	return wanted && offered.Release == release.Digest && offered.Settings.Release == w.Release && !c.hasFailed(release.Digest) &&
		slices.Contains(failed, c.Values[f.Settings.Runs].Values) && !slices.Contains(failed, offered.Settings.Values)
}

// keepRelease removes an override that would keep a program that stays on its release from getting its
// target settings. It also keeps the offered pair up to date.
func (f *Facts) keepRelease(c *Component, j *joint) {
	to, known := c.Values[j.goal.release]
	if !known {
		return
	}
	p, target := c.Pairs, pair.Pair{Release: c.Committed.Digest, Settings: to.Settings}
	_, masked := p.Overrides.Lookup(target.Release, to.Document)
	linked := to.Document == f.Settings.Linked
	if linked && p.Offered.Release == target.Release && p.Offered.Settings.Values != to.Values { // a later failure is one with these values
		p.Offered, p.Failed = target, nil
	}
	p.Overrides, _ = p.Overrides.Prepare(target, target)
	switch {
	case p.Equal(c.Pairs):
	case !f.Unwritable:
		j.Prepare = &Preparation{Program: c.Name, Pairs: p, Unmasks: masked, Restart: masked && linked}
	case masked: // otherwise it costs at most one retry, so it must not block a rollback on a full disk
		j.Assignment = Assignment{Rule: PairsUnwritable}
	}
}

// changeRelease prepares a program's switch to w with the settings j.goal.
func (f *Facts) changeRelease(c *Component, w update.Wanted, j *joint) {
	s, g := f.Settings, j.goal
	has, readable := c.Values[s.Runs]
	gets, staged := c.Values[g.release]
	leads := false // the settings wait for this program
	switch {
	case !readable && (!g.due || w.Kind == update.Revert): // the driver keeps the values of the last start
	case !readable:
		w = awaitingSettings(w)
	case !staged && s.hasFailed(g.release.Digest):
		w.Unconfigured, w.WaitsCode, w.Waits = true, cause.AwaitsComponent, "settings version "+g.release.Version+", which did not install"
	case !staged:
		w, leads = awaitingSettings(w), true
	case s.switching() && c.Installed && c.Testing: // the result of that trial decides
		w = awaitingSettings(w)
	case !c.Installed && len(gets.MissingSecrets) > 0:
		w.Unconfigured, w.WaitsCode, w.Waits = true, cause.AwaitsSecrets, strings.Join(gets.MissingSecrets, ", ")
		leads = g.rollingOut()
	default:
		f.switchPair(c, w, j, pair.Pair{Release: c.Committed.Digest, Settings: has.Settings}, pair.Pair{Release: w.Release.Digest, Settings: gets.Settings})
		return
	}
	if j.Event = w; leads {
		j.awaited = describe(c, w.Release)
	}
}

// switchPair prepares a switch between two pairs whose values are on the robot.
func (f *Facts) switchPair(c *Component, w update.Wanted, j *joint, from, to pair.Pair) {
	p := &Preparation{Program: c.Name, Pairs: c.Pairs}
	p.Pairs.Overrides, w.Paired = c.Pairs.Overrides.Prepare(from, to)
	if p.Pairs.Equal(c.Pairs) && w.MayArm { // a retry may start a switch, so the overrides are stored first
		f.offer(c, p, from, to)
	}
	j.Event = w
	switch {
	case p.Pairs.Equal(c.Pairs) && len(p.Retries) == 0:
	case !f.Unwritable:
		j.Prepare = p
	case w.Kind == update.Revert: // a rollback proceeds on a full disk
		return
	default:
		j.Assignment = Assignment{Rule: PairsUnwritable}
		return
	}
	failed := c.hasFailed(to.Release)
	switch {
	case w.Paired && !j.goal.allowed:
		j.Event, j.awaited = awaitingSettings(w), describe(c, w.Release)
	case failed && f.Settings.Restarts: // other programs need the settings
	case c.Installed && w.Paired, !c.Installed && j.goal.rollingOut(): // settings that are still rolling out must be tried with a program
		if j.awaited = describe(c, w.Release); failed {
			j.awaited += ", which failed here with these values"
		}
	}
}

// offer records in p that a program may switch to a pair. A failure of only its release, or only its settings,
// is no reason to refuse a pair that has not been tried, so offer adds retries. Settings that have failed with
// another program would fail again.
func (f *Facts) offer(c *Component, p *Preparation, from, to pair.Pair) {
	s, state := f.Settings, &p.Pairs
	tried, another := state.Offered.Settings, state.Offered.Release != to.Release
	if another { // unknown, so assume that the release ran with the present values
		tried, state.Failed = state.Overrides.Effective(from), nil
	}
	if c.hasFailed(to.Release) {
		if !slices.Contains(state.Failed, tried.Values) {
			state.Failed = append(slices.Clone(state.Failed[max(0, len(state.Failed)+1-maxFailedValues):]), tried.Values)
		}
		if !slices.Contains(state.Failed, to.Settings.Values) {
			p.Retries = append(p.Retries, Retry{c.Name, update.Retry{Release: to.Release, Reason: "retry with new settings"}})
		}
	}
	if settings := to.Settings.Release.Digest; another && (s.hasFailed(settings) || s.Inconclusive) && !c.Cleared {
		p.Retries = append(p.Retries, Retry{s.Name, update.Retry{Release: settings, Reason: "retry with a new release"}})
	}
	state.Offered = to
}
