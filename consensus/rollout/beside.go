package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// From ChoiceLevel on the components of a swarm roll out beside each other. State.Rollout is the
// rollout that orders show, State.Beside are the others that are unfinished.
//
// All of them watch their robots at the same time, but only one has robots switch: a robot that
// does not come back has one cause, and voters go one by one. The newest may go first, so that a
// hotfix waits for robots that are switching, and not for 8 GB that others still fetch: their
// batch is closed, and opens again. Orders show the rollout whose robots may switch. Robots need no
// more: what is newer than the active release they keep (see TargetFor), and what was taken back
// is blocked.

// unfinishedRollouts are those that may still move, the newest first.
func (s *State) unfinishedRollouts() []*Rollout {
	var out []*Rollout
	for _, r := range append(s.Beside[:len(s.Beside):len(s.Beside)], s.Rollout) {
		if !r.over() {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b *Rollout) int { return cmp.Compare(b.ID, a.ID) })
	return out
}

// openRollouts are the unfinished ones without those that others have replaced.
func (s *State) openRollouts() []*Rollout {
	return slices.DeleteFunc(s.unfinishedRollouts(), (*Rollout).leaves)
}

// leaves reports whether r was replaced, and is kept for the robots that were switching for it.
func (r *Rollout) leaves() bool { return r.Held == ByNext }

// switchingFor are the robots that switch for the open rollout, or still do for one that it has
// replaced.
func (s *State) switchingFor() member.Set {
	out := s.switching()
	for _, r := range s.Beside {
		if r.leaves() && r.Plan.Component == s.Rollout.Plan.Component {
			out = union(out, union(s.seen(r).switching(), r.Recalled))
		}
	}
	return out
}

// over reports whether r has ended, or never was.
func (r *Rollout) over() bool { return r == nil || r.Status.Final() }

// seen is s as the methods for one rollout want it: with r as its Rollout. It is for reading.
func (s *State) seen(r *Rollout) *State {
	if r == s.Rollout {
		return s
	}
	v := *s
	v.Rollout = r
	return &v
}

// inTurn calls f with each unfinished rollout as s.Rollout, the newest first, and the others beside it.
func (s *State) inTurn(f func()) {
	shown, all := s.Rollout, s.unfinishedRollouts()
	turn := func(to *Rollout) {
		s.Rollout = to
		s.setBeside(slices.DeleteFunc(slices.Clone(all), func(r *Rollout) bool { return r == to }))
	}
	for _, r := range all {
		turn(r)
		f()
	}
	turn(shown)
}

// display makes r the rollout that orders show. A finished one is forgotten: what it brought
// stands in the components.
func (s *State) display(r *Rollout) {
	if r == s.Rollout {
		return
	}
	beside := slices.DeleteFunc(slices.Clone(s.Beside), func(o *Rollout) bool { return o == r })
	if !s.Rollout.over() {
		beside = append(beside, s.Rollout)
	}
	s.Rollout = r
	s.setBeside(beside)
}

func (s *State) setBeside(list []*Rollout) {
	slices.SortFunc(list, func(a, b *Rollout) int { return cmp.Compare(a.ID, b.ID) })
	s.Beside = slices.Clip(list)
	if len(list) == 0 {
		s.Beside = nil // as it is read back
	}
}

// advance does what is due in each unfinished rollout. It returns ErrNotYet, with what the newest
// waits for, if nothing is.
func (s *State) advance() error {
	if len(s.Beside) == 0 {
		return s.advanceOne()
	}
	open := s.openRollouts()
	if s.Rollout.over() && len(open) > 0 && s.Clock-s.Rollout.BatchAt < showSeconds {
		return fmt.Errorf("%w: orders show that rollout %d has ended", ErrNotYet, s.Rollout.ID)
	}
	moved := s.Rollout.over() && len(open) > 0
	if moved {
		s.display(open[0])
	}
	var waits error
	shown, ended := s.Rollout, false // one end at a time, or one would not be shown
	s.inTurn(func() {
		if ended || s.Rollout.leaves() || s.Rollout != shown && s.expired() {
			return // that one when it is shown: see applyTimeouts
		}
		err := s.advanceOne()
		moved, ended = moved || err == nil, s.Rollout.over()
		waits = cmp.Or(waits, err)
	})
	beside := len(s.Beside)
	if s.choose() || moved || len(s.Beside) < beside { // one that was replaced has gone
		return nil
	}
	return cmp.Or(waits, fmt.Errorf("%w: plans that are over", ErrNotYet))
}

// showSeconds is how long orders show that a rollout has started, or ended, though robots of another
// may switch: people hear of it, and these robots wait so long.
const showSeconds = 10

// isNew reports whether a rollout has just started.
func (s *State) isNew(r *Rollout) bool {
	age := s.Time - r.StartedAt
	return age >= 0 && age < showSeconds
}

// choose has orders show the rollout that matters now: one that has just ended or started;
// else the one whose robots may switch; else the newest. It reports whether that is another one than
// before.
func (s *State) choose() bool {
	was := s.Rollout
	var best *Rollout
	var ended *Rollout
	s.setBeside(slices.DeleteFunc(slices.Clone(s.Beside), func(r *Rollout) bool {
		if r.Status.Final() {
			ended = r
		}
		if r.leaves() {
			s.seen(r).releaseRecalled()
		}
		return r.Status.Final() || r.leaves() && len(r.Recalled)+len(s.seen(r).switching()) == 0
	}))
	switch all := s.openRollouts(); {
	case ended != nil && !s.Rollout.over():
		best = ended
	case s.Rollout.over() || len(all) == 0 || s.isNew(s.Rollout):
		return false
	default:
		best = all[0]
		for _, r := range all {
			if s.seen(r).expired() {
				best = r
			}
		}
		for _, r := range all {
			if s.seen(r).hasLane() {
				best = r
			}
		}
	}
	s.display(best)
	return best != was
}

// hasLane reports whether robots of the open rollout may switch, or do.
func (s *State) hasLane() bool { return s.Rollout.Status != order.Held && len(s.unsettled()) > 0 }

// takeLane says whom the open rollout waits for before it may open a batch; "" if it may. A newer
// rollout closes the batch of an older one whose robots only prepare.
func (s *State) takeLane() (wait string, closed bool) {
	mine := s.Rollout
	for _, r := range s.unfinishedRollouts() {
		if r == mine || r.leaves() && r.Plan.Component == mine.Plan.Component { // see switchingFor
			continue
		}
		other := s.seen(r)
		other.releaseRecalled()
		first := union(other.switching(), r.Recalled)
		if r.ID > mine.ID && other.hasLane() {
			first = union(first, other.unsettled())
		}
		if len(first) > 0 {
			return fmt.Sprintf("%s: %s first, for rollout %d of %s", stageName(mine.Stage, mine.Wave), robots(first), r.ID, r.Plan.Component), false
		}
	}
	for _, r := range s.unfinishedRollouts() {
		if r != mine && len(r.Open) > 0 {
			s.seen(r).withdraw()
			closed = closed || len(r.Recalled) > 0
		}
	}
	return "", closed
}

// recallSeconds is how long a robot whose batch is closed may still be found to have begun to switch:
// a voter let it go just before.
const recallSeconds = 10

// withdraw closes the open batch. Its robots that have not begun to switch get another, once it is
// known that they have not.
func (s *State) withdraw() {
	r := s.Rollout
	r.Recalled, r.Open, r.BatchAt = union(r.Recalled, s.robotsWith(r.Open, waiting)), nil, s.Clock
}

// releaseRecalled lets robots whose batch was closed have another, but for those that had begun.
func (s *State) releaseRecalled() {
	r := s.Rollout
	if len(r.Recalled) == 0 || s.Clock-r.BatchAt < recallSeconds {
		return
	}
	unheard := s.robotsWith(r.Recalled, deferred)
	r.Opened, r.Recalled = minus(r.Opened, unheard), nil
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool { return unheard.Has(int(rec.Robot)) })
}

// unfinishedOf is the unfinished rollout of a component, or nil.
func (s *State) unfinishedOf(component string) *Rollout {
	for _, r := range s.openRollouts() {
		if r.Plan.Component == component {
			return r
		}
	}
	return nil
}

// goesDown reports whether a plan leads to an older release. Nothing goes on beside it: robots keep
// what is newer than the active release while orders show another rollout, and nothing older.
func (p *Plan) goesDown() bool { return p.Release.Counter <= p.From.Counter }

// mayStartBeside says which unfinished rollout stands in the way of a plan.
func (s *State) mayStartBeside(p *Plan) error {
	for _, r := range s.openRollouts() {
		if r.ID == p.Choice.Replaces && r.Plan.Component == p.Component && r.Status != order.RollingOff {
			continue
		}
		if s.Level < ChoiceLevel || r.Plan.Component == p.Component || r.Plan.goesDown() || p.goesDown() {
			return fmt.Errorf("%w: rollout %d of %s %s is %s; wait for it, or roll it back", ErrBusy, r.ID, r.Plan.Component, r.Plan.Release.Version, r.Status)
		}
	}
	if n := p.Choice.Replaces; n != 0 && s.replaced(p) == nil {
		return fmt.Errorf("%w: rollout %d of %s is over, or being taken back: there is nothing to replace", ErrNoRollout, n, p.Component)
	}
	return nil
}

// fitsBeside refuses a rollout with which the state could become too large to be sent.
func (s *State) fitsBeside() error {
	if len(s.Beside) == 0 {
		return nil
	}
	n := 0
	for _, r := range s.unfinishedRollouts() {
		n += r.Extract.Robots.Count() * maxRobotBytes
		if len(r.Plan.Metrics) > 0 {
			n += comparisonBytes
		}
	}
	if n > MaxStateBytes-restBytes {
		return fmt.Errorf("%w: %d rollouts beside each other are too many for so many robots; wait until one has ended", ErrFull, len(s.Beside)+1)
	}
	return nil
}

const (
	// maxRobotBytes is what the state keeps of one robot in one rollout: its key, its place in
	// the sets, and its record.
	maxRobotBytes = 34 + 2 + 42
	// restBytes is what the rest of a state takes.
	restBytes = 20 << 10
)
