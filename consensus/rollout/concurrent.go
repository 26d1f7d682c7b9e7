package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip/member"
)

// From ChoiceLevel on, different components can roll out concurrently. State.Rollout is the rollout
// that orders show. State.Beside holds the other unfinished rollouts.
//
// All rollouts monitor their robots at the same time, but only one at a time lets robots switch. A
// robot failure therefore has a single cause, and voters restart one at a time. The newest rollout
// has priority: a hotfix waits for robots that are switching, but not for another rollout's 8 GB
// download. That rollout's batch is closed and reopened later.
//
// Orders show the rollout whose robots may switch. That is enough for robots, because they keep a
// release that is newer than the active one (see TargetFor) unless it is blocked.

// unfinishedRollouts returns the rollouts whose status is not final, newest first.
func (s *State) unfinishedRollouts() []*Rollout {
	out := lists.Filter(append(s.Beside[:len(s.Beside):len(s.Beside)], s.Rollout), func(r *Rollout) bool { return !r.ended() })
	slices.SortFunc(out, func(a, b *Rollout) int { return cmp.Compare(b.ID, a.ID) })
	return out
}

// openRollouts returns the unfinished rollouts that have not been replaced.
func (s *State) openRollouts() []*Rollout {
	return slices.DeleteFunc(s.unfinishedRollouts(), (*Rollout).draining)
}

// draining reports whether r was replaced by another rollout and stays in the state only to track
// robots that were still switching.
func (r *Rollout) draining() bool { return r.Held == ByNext }

// switchingFor returns the robots that are switching for s.Rollout or for a rollout it replaced.
func (s *State) switchingFor() member.Set {
	out := s.switching()
	for _, r := range s.Beside {
		if r.draining() && r.Plan.Component == s.Rollout.Plan.Component {
			out = union(out, union(s.withRollout(r).switching(), r.Recalled))
		}
	}
	return out
}

// ended reports whether r is nil or has a final status.
func (r *Rollout) ended() bool { return r == nil || r.Status.Final() }

// withRollout returns a shallow copy of s with r as its Rollout, so that methods written for
// s.Rollout can operate on r. Changes to other fields of the copy are lost.
func (s *State) withRollout(r *Rollout) *State {
	if r == s.Rollout {
		return s
	}
	v := *s
	v.Rollout = r
	return &v
}

// forEachRollout calls f once for each unfinished rollout, newest first. During a call, that
// rollout is s.Rollout and the others are in s.Beside.
func (s *State) forEachRollout(f func()) {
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

// display makes r the rollout that appears in orders, which is s.Rollout. If the previously shown
// rollout has ended, display drops it from the state, because its result is already recorded in
// Components.
func (s *State) display(r *Rollout) {
	if r == s.Rollout {
		return
	}
	beside := slices.DeleteFunc(slices.Clone(s.Beside), func(o *Rollout) bool { return o == r })
	if !s.Rollout.ended() {
		beside = append(beside, s.Rollout)
	}
	s.Rollout = r
	s.setBeside(beside)
}

func (s *State) setBeside(list []*Rollout) {
	slices.SortFunc(list, func(a, b *Rollout) int { return cmp.Compare(a.ID, b.ID) })
	s.Beside = slices.Clip(list)
	if len(list) == 0 {
		s.Beside = nil // matches the decoded form
	}
}

// advance performs the due transitions of every unfinished rollout. If none is due it returns
// ErrNotYet with the newest rollout's reason for waiting.
func (s *State) advance() error {
	if len(s.Beside) == 0 {
		return s.advanceOne()
	}
	open := s.openRollouts()
	if s.Rollout.ended() && len(open) > 0 && s.Clock-s.Rollout.BatchAt < showSeconds {
		return fmt.Errorf("%w: the end of rollout %d is still being announced", ErrNotYet, s.Rollout.ID)
	}
	moved := s.Rollout.ended() && len(open) > 0
	if moved {
		s.display(open[0])
	}
	var waits error
	shown, ended := s.Rollout, false // end only one per decision, so that orders show each end
	s.forEachRollout(func() {
		if ended || s.Rollout.draining() || s.Rollout != shown && s.expired() {
			return // an expired rollout ends once it is shown; see applyTimeouts
		}
		err := s.advanceOne()
		moved, ended = moved || err == nil, s.Rollout.ended()
		waits = cmp.Or(waits, err)
	})
	beside := len(s.Beside)
	if s.chooseDisplayed() || moved || len(s.Beside) < beside { // a replaced rollout has drained
		return nil
	}
	return cmp.Or(waits, fmt.Errorf("%w: the remaining plans have expired", ErrNotYet))
}

// showSeconds is how long orders contain a rollout that has just started or ended, so that users
// notice it. An order contains only one rollout, so the robots of any other rollout cannot switch
// during this time.
const showSeconds = 10

// isNew reports whether r started less than showSeconds ago.
func (s *State) isNew(r *Rollout) bool {
	age := s.Time - r.StartedAt
	return age >= 0 && age < showSeconds
}

// chooseDisplayed selects the rollout that appears in orders, and reports whether the selection
// changed. The first choice is a rollout that has just ended or started. The second is the rollout
// whose robots may switch, and the last is the newest rollout that does not wait for another.
func (s *State) chooseDisplayed() bool {
	was := s.Rollout
	var best *Rollout
	var ended *Rollout
	s.setBeside(slices.DeleteFunc(slices.Clone(s.Beside), func(r *Rollout) bool {
		if r.Status.Final() {
			ended = r
		}
		if r.draining() {
			s.withRollout(r).releaseRecalled()
		}
		return r.Status.Final() || r.draining() && len(r.Recalled)+len(s.withRollout(r).switching()) == 0
	}))
	switch all := s.openRollouts(); {
	case ended != nil && !s.Rollout.ended():
		best = ended
	case s.Rollout.ended() || len(all) == 0 || s.isNew(s.Rollout):
		return false
	default:
		best = all[max(0, slices.IndexFunc(all, func(r *Rollout) bool { return len(r.Awaited) == 0 }))]
		for _, r := range all {
			if s.withRollout(r).expired() {
				best = r
			}
		}
		for _, r := range all {
			if s.withRollout(r).hasTurn() {
				best = r
			}
		}
	}
	s.display(best)
	return best != was
}

// hasTurn reports whether robots of s.Rollout are switching or are allowed to switch.
func (s *State) hasTurn() bool { return s.Rollout.Status != order.Held && len(s.unsettled()) > 0 }

// takeTurn decides whether s.Rollout may open a batch while other rollouts are in progress. If
// s.Rollout must wait for another rollout, wait is the reason. Otherwise wait is "", and takeTurn
// closes the open batches of the other rollouts. No robot in those batches is known to have started
// its switch. The result closed is true if a closed batch still had waiting robots; see
// recallBatch.
func (s *State) takeTurn() (wait string, closed bool) {
	mine := s.Rollout
	for _, r := range s.unfinishedRollouts() {
		if r == mine || r.draining() && r.Plan.Component == mine.Plan.Component { // see switchingFor
			continue
		}
		other := s.withRollout(r)
		other.releaseRecalled()
		first := union(other.switching(), r.Recalled)
		if r.ID > mine.ID && other.hasTurn() {
			first = union(first, other.unsettled())
		}
		if len(first) > 0 {
			return fmt.Sprintf("%s: waiting for %s to finish updating in rollout %d (%s)", stageDisplayName(mine.Stage, mine.Wave), robots(first), r.ID, r.Plan.Component), false
		}
	}
	for _, r := range s.unfinishedRollouts() {
		if r != mine && len(r.Open) > 0 {
			s.withRollout(r).recallBatch()
			closed = closed || len(r.Recalled) > 0
		}
	}
	return "", closed
}

// recallSeconds is the time after a batch is closed during which one of its robots may still report
// that it has started to switch. A voter may have granted the robot's request just before the batch
// closed.
const recallSeconds = 10

// recallBatch closes the open batch early. The robots that were waiting in it can join a later
// batch once it is certain that they have not started to switch.
func (s *State) recallBatch() {
	r := s.Rollout
	r.Recalled, r.Open, r.BatchAt = union(r.Recalled, s.robotsWith(r.Open, waiting)), nil, s.Clock
}

// releaseRecalled lets the robots of a batch that was closed early (see recallBatch) join a new
// batch, once recallSeconds have passed. Robots that have started to switch are not released.
func (s *State) releaseRecalled() {
	r := s.Rollout
	if len(r.Recalled) == 0 || s.Clock-r.BatchAt < recallSeconds {
		return
	}
	unheard := minus(s.robotsWith(r.Recalled, deferred), r.Deferrals.Extra) // those stay deferred
	r.Opened, r.Recalled = minus(r.Opened, unheard), nil
	r.Records = slices.DeleteFunc(r.Records, func(rec Record) bool { return unheard.Has(int(rec.Robot)) })
}

// unfinishedOf returns the unfinished rollout of a component, or nil.
func (s *State) unfinishedOf(component string) *Rollout {
	return lists.First(s.openRollouts(), func(r *Rollout) bool { return r.Plan.Component == component })
}

// isDowngrade reports whether p installs an older release. A downgrade cannot run concurrently with
// another rollout. While orders show the other rollout, a robot would keep the installed release
// only if it were newer than the active release.
func (p *Plan) isDowngrade() bool { return p.Release.Counter <= p.From.Counter }

// mayStartConcurrently returns an error if an unfinished rollout prevents p from starting.
func (s *State) mayStartConcurrently(p *Plan) error {
	for _, r := range s.openRollouts() {
		if r.ID == p.Choice.Replaces && r.Plan.Component == p.Component && r.Status != order.RollingOff {
			continue
		}
		if s.Level < feature.ConcurrentRollouts || r.Plan.Component == p.Component || r.Plan.isDowngrade() || p.isDowngrade() {
			return fmt.Errorf("%w: rollout %d (%s %s) is %s; wait for it to end, or roll it back", ErrBusy, r.ID, r.Plan.Component, r.Plan.Release.Version, terms.Status(r.Status.String()))
		}
	}
	if n := p.Choice.Replaces; n != 0 && s.replaced(p) == nil {
		return fmt.Errorf("%w: cannot replace rollout %d (%s): it has ended or is rolling back", ErrNoRollout, n, p.Component)
	}
	return nil
}

// checkStateSize returns ErrFull if concurrent rollouts could grow the state beyond MaxStateBytes.
func (s *State) checkStateSize() error {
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
		return fmt.Errorf("%w: %d concurrent rollouts are too many for a swarm of this size; wait until a rollout has ended", ErrFull, len(s.Beside)+1)
	}
	return nil
}

const (
	// maxRobotBytes is the state size per robot and rollout: its key, its set bits and its record.
	maxRobotBytes = 34 + 2 + 42
	// restBytes is the allowance for everything else in the state.
	restBytes = 20 << 10
)
