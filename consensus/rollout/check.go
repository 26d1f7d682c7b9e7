package rollout

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// check verifies the invariants of a state. Tests call it after each decision, and DecodeState
// calls it on every snapshot.
func (s *State) check() error {
	if s.Format != stateFormat(s.Level) || s.Clock < 1 || s.Time < 0 || s.OrderTime < 0 || s.OrderIndex > s.Index {
		return fmt.Errorf("inconsistent header: format %d, clock %d, time %d, order index %d, order time %d, index %d", s.Format, s.Clock, s.Time, s.OrderIndex, s.OrderTime, s.Index)
	}
	for _, r := range append(s.unfinishedRollouts(), s.Rollout) {
		if r == nil {
			continue
		}
		if err := r.checkForm(); err != nil {
			return err
		}
	}
	if err := s.Order().Check(); err != nil {
		return err
	}
	if !isNormalized(s.Offline) {
		return errors.New("malformed set of offline robots")
	}
	if len(s.Counters) > order.MaxCounters {
		return fmt.Errorf("too many command counters: %d", len(s.Counters))
	}
	if len(s.Reinstated) > maxReinstated {
		return fmt.Errorf("too many reinstated releases: %d", len(s.Reinstated))
	}
	if len(s.Needs) > maxNeeds {
		return fmt.Errorf("too many releases with dependencies: %d", len(s.Needs))
	}
	if len(s.Pairs) > maxPairs {
		return fmt.Errorf("too many releases with settings: %d", len(s.Pairs))
	}
	if len(s.Selections) > maxSelections {
		return fmt.Errorf("too many selections: %d", len(s.Selections))
	}
	for i := range s.Counters {
		if i > 0 && bytes.Compare(s.Counters[i-1].Key[:], s.Counters[i].Key[:]) >= 0 {
			return errors.New("the command counters are not sorted")
		}
	}
	for i, f := range s.Fallbacks {
		if s.component(f.Component) == nil || (i > 0 && s.Fallbacks[i-1].Component >= f.Component) || len(f.Releases) == 0 || len(f.Releases) > manifest.MaxFrom {
			return fmt.Errorf("invalid list of %d fallback releases for component %q", len(f.Releases), f.Component)
		}
	}
	for i, d := range s.Quarantine {
		if slices.Contains(s.Quarantine[:i], d) {
			return fmt.Errorf("%s is blocked twice", d.Short())
		}
	}
	if s.Rollout == nil {
		if len(s.Beside) > 0 {
			return errors.New("concurrent rollouts exist without a current rollout")
		}
		return nil
	}
	for i, r := range s.Beside {
		if r.ended() || (i > 0 && s.Beside[i-1].ID >= r.ID) || r.ID == s.Rollout.ID || s.Level < feature.ConcurrentRollouts {
			return fmt.Errorf("invalid concurrent rollout %d (status %s)", r.ID, r.Status)
		}
		if err := s.withRollout(r).checkRollout(); err != nil {
			return err
		}
	}
	return s.checkRollout()
}

// checkForm checks the values that other code uses as indexes.
func (r *Rollout) checkForm() error {
	if err := r.Plan.Check(); err != nil {
		return err
	}
	if err := r.Extract.wellFormed(); err != nil {
		return err
	}
	if len(r.Cohorts) != len(r.Plan.Waves)+1 || int(r.Wave) > len(r.Plan.Waves) || (r.Stage == order.Wave && r.Wave == 0) || len(r.Extract.Floors) != len(r.Plan.Floors) {
		return fmt.Errorf("inconsistent waves: %d groups of robots, %d waves, current wave %d", len(r.Cohorts), len(r.Plan.Waves), r.Wave)
	}
	for i, rec := range r.Records {
		if i > 0 && r.Records[i-1].Robot >= rec.Robot {
			return errors.New("the robots' records are not sorted")
		}
		if !r.Opened.Has(int(rec.Robot)) || len(rec.Reason) > member.MaxReason || !utf8.ValidString(rec.Reason) {
			return fmt.Errorf("the record of robot %d belongs to no batch or has an invalid reason", rec.Robot)
		}
	}
	if !utf8.ValidString(r.Reason) || r.Code != "" && r.Reason == "" {
		return errors.New("the reason is not valid UTF-8, or has only a code")
	}
	if !r.Deferrals.valid() {
		return errors.New("malformed sets of deferred robots")
	}
	return r.checkComparison()
}

// checkRollout verifies the invariants of s.Rollout.
func (s *State) checkRollout() error {
	r := s.Rollout
	if s.component(r.Plan.Component) == nil || len(r.Fallbacks) > manifest.MaxFrom || r.ID > s.Rollouts || (r.ID != s.Rollouts && s.Level < feature.ConcurrentRollouts) {
		return fmt.Errorf("rollout %d has an unknown component, too many fallback releases or an invalid number (the latest rollout is %d)", r.ID, s.Rollouts)
	}
	if !r.Plan.Settings.IsZero() && s.component(fleetconfig.Component) == nil {
		return fmt.Errorf("rollout %d carries settings, but their component is unknown", r.ID)
	}
	var seen member.Set
	for _, set := range append([]member.Set{r.Bench}, r.Cohorts...) {
		if !isNormalized(set) || len(intersect(seen, set)) > 0 || !subset(set, r.Extract.Robots) {
			return errors.New("a robot is assigned to two stages, or is not in the member list")
		}
		seen = union(seen, set)
	}
	sets := []member.Set{r.Open, r.Opened, r.Deferred, r.Excused, r.Recalled}
	if l := r.Lapsed; l != nil {
		if (l.Held != Nobody) != (l.Status == order.Held) || (l.Status != order.Running && l.Status != order.Held) || !utf8.ValidString(l.Reason) {
			return fmt.Errorf("invalid status before the timeout: %s, hold cause %d", l.Status, l.Held)
		}
		sets = append(sets, l.Open)
	}
	for _, set := range sets {
		if !isNormalized(set) || !subset(set, seen) {
			return errors.New("the rollout refers to robots that are assigned to no stage")
		}
	}
	live := r.Status == order.Running || r.Status == order.Held
	switch {
	case !subset(r.Open, r.Opened):
		return errors.New("a robot of the current batch is not recorded as allowed to update")
	case !subset(r.Open, union(r.cohort(), r.Deferrals.Extra)):
		return fmt.Errorf("a robot of the current batch does not belong to stage %s", stageName(r.Stage, r.Wave))
	case !live && len(r.Open) > 0:
		return fmt.Errorf("a batch is in progress while the rollout is %s", r.Status)
	case (r.Held != Nobody) != (r.Status == order.Held):
		return fmt.Errorf("hold cause %d does not match status %s", r.Held, r.Status)
	case r.Batch == 0 && len(r.Opened) > 0 && s.Level < defersOfflineAtStageEnd: // see enterStage
		return errors.New("robots are recorded as allowed to update before the first batch")
	case r.violatesVoterRule(r.Open, &s.Electorate):
		return errors.New("a voter shares its batch with other robots")
	}
	return nil
}
