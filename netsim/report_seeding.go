package netsim

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// A Seeding is how long a release needed the operator. Times count from the start of the run.
type Seeding struct {
	Release string  `json:"release"`
	Shipped float64 `json:"shipped"`
	// SafeToLeave is when the operator's node said so, Left when the last laptop went off for good; nil is never.
	SafeToLeave *float64 `json:"safe_to_leave"`
	Left        *float64 `json:"left"`
	// CutOff is since when no laptop that was needed reached a robot, if that lasted until Left or the end.
	CutOff *float64 `json:"cut_off,omitempty"`
	// Sent is the share of what is new in it that had left the laptops by either, or by the end.
	Sent float64 `json:"sent"`
	// Most is the largest share of its image that any robot has in the end: what is sent may be lost, or sent twice.
	Most float64 `json:"most"`
	// Stranded are the models whose image no robot has whole, and of which a part never left; "" is all.
	Stranded []string `json:"stranded"`
}

// A shippedRelease is a release that an operator took to the swarm.
type shippedRelease struct {
	ref    scenario.Ref
	digest manifest.Digest
	at     time.Duration // of the try that began its first rollout; until then of the first try
	begun  bool
	safe   time.Duration // when the operator was not needed any more; 0 is not yet
	left   time.Duration // since when no laptop is on; 0 while one is
	sent   []sentImage

	// While it is needed: when a laptop was last on, and when one last reached a robot.
	lastOn, lastInReach time.Duration
}

// A sentImage is how much of a variant one run of an operator's node has sent.
type sentImage struct {
	by      *nodeRun
	variant string
	bytes   int64
}

// observe notes what operators' nodes say of the release now.
func (s *shippedRelease) observe(w *World, now time.Duration) {
	if at, ok := w.observer.when(scenario.Condition{Event: scenario.SafeToLeave, Release: s.ref}); ok && s.safe == 0 {
		s.safe = at // who has waited for it may be gone already
	}
	if !s.begun {
		if at, ok := w.observer.askedFor(s.digest); ok {
			s.at, s.begun = at, true
		}
	}
	on := false
	for _, o := range clone(w, &w.operators) {
		l := o.running()
		if on = on || l != nil; l == nil || s.safe != 0 || l.node.View() == nil {
			continue
		}
		if s.lastOn = now; s.lastInReach == 0 || !o.isCutOff() {
			s.lastInReach = now
		}
		s.sent = slices.DeleteFunc(s.sent, func(x sentImage) bool { return x.by == l })
		safe := 0
		for _, seed := range l.node.Seeds() {
			if seed.Release.Digest != s.digest {
				continue
			}
			if s.sent = append(s.sent, sentImage{l, seed.Variant, seed.SentBytes}); seed.SafeToLeave {
				safe++
			}
		}
		if safe == len(w.release(s.digest).files) {
			s.safe = now
		}
	}
	if on {
		s.left = 0
	} else if s.left == 0 {
		s.left = now
	}
}

func (w *World) seedings(without map[string][]Left) []Seeding {
	list := []Seeding{}
	for _, s := range w.checks.outcomes.ships {
		x := Seeding{Release: string(s.ref), Shipped: s.at.Seconds(), SafeToLeave: ever(s.safe), Left: ever(s.left), Sent: 1, Stranded: []string{}}
		if s.safe == 0 && s.lastOn-s.lastInReach >= time.Minute {
			x.CutOff = ever(max(s.lastInReach, s.at))
		}
		rel := w.release(s.digest)
		for _, l := range without[x.Release] {
			x.Most = max(x.Most, l.Fetched)
		}
		if w.hasWhole(s.ref, "") {
			x.Most = 1
		}
		var all, out float64
		for _, v := range rel.Variants {
			model := v.Match["model"]
			needed, sent := float64(v.Bytes)*(1-rel.spec.Shared.Float()), 0.0
			for _, image := range s.sent {
				if image.variant == v.Name {
					sent += float64(image.bytes)
				}
			}
			all, out = all+needed, out+min(sent, needed)
			if s.left != 0 && s.safe == 0 && !w.hasWhole(s.ref, model) && sent < needed {
				x.Stranded = append(x.Stranded, model)
			}
		}
		if all > 0 {
			x.Sent = out / all
		}
		list = append(list, x)
	}
	return list
}

// hasWhole reports whether a robot of a model, or with "" of any, ever had a release's whole image.
func (w *World) hasWhole(ref scenario.Ref, model string) bool {
	return slices.ContainsFunc(w.allRobots(), func(r *robot) bool {
		_, had := w.observer.whole[string(ref)][r.name]
		return had && (model == "" || r.model == model)
	})
}

func ever(d time.Duration) *float64 {
	if d == 0 {
		return nil
	}
	return new(d.Seconds())
}

// seedingOf is that of a release, or nil.
func (r *Report) seedingOf(release string) *Seeding {
	if i := slices.IndexFunc(r.Seeding, func(s Seeding) bool { return s.Release == release }); i >= 0 {
		return &r.Seeding[i]
	}
	return nil
}

// sentence says how long the laptop is needed.
func (s *Seeding) sentence() string {
	if s.CutOff != nil {
		return s.need() + "; it reached no robot after " + clockOf(s.CutOff, &s.Shipped)
	}
	return s.need()
}

func (s *Seeding) need() string {
	switch {
	case s.SafeToLeave != nil && s.Left != nil:
		return fmt.Sprintf("safe to leave after %s; the laptop left after %s", clockOf(s.SafeToLeave, &s.Shipped), clockOf(s.Left, &s.Shipped))
	case s.SafeToLeave != nil:
		return "safe to leave after " + clockOf(s.SafeToLeave, &s.Shipped)
	case s.Left == nil && s.Most < 1:
		return fmt.Sprintf("the laptop is still needed: no robot has more than %d %%", int(100*s.Most))
	case s.Left == nil:
		return fmt.Sprintf("the laptop is still needed: it has sent %d %%", int(100*s.Sent))
	}
	text := fmt.Sprintf("the laptop left after %s with %d %% sent", clockOf(s.Left, &s.Shipped), int(100*s.Sent))
	switch {
	case len(s.Stranded) == 0:
		return text + ", before its node said that it was safe"
	case s.Stranded[0] == "":
		text += ": nobody can finish"
	default:
		text += ": no robot of model " + some(s.Stranded) + " can finish"
	}
	if s.Most < s.Sent/2 {
		text += fmt.Sprintf("; no robot has more than %d %%", int(100*s.Most))
	} else if s.Sent >= 0.05 && s.CutOff == nil {
		text += "; at that pace all would be out after about " + clock((*s.Left-s.Shipped)/min(s.Sent, s.Most))
	}
	return text
}
