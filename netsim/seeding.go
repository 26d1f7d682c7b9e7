package netsim

import (
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// A shippedRelease tracks the upload (seeding) of a shipped release from the operators' laptops to
// the robots.
type shippedRelease struct {
	ref    scenario.Ref
	digest manifest.Digest
	at     time.Duration // of the attempt that started its first rollout; until then, of the first attempt
	begun  bool
	safe   time.Duration // when it became safe to leave; 0 means not yet
	left   time.Duration // when the last laptop went off; 0 while one is on
	sent   []sentImage

	// The last times, before safe, at which a laptop was on and at which a laptop could reach a
	// robot.
	lastOn, lastInReach time.Duration
}

// A sentImage records how many bytes of a variant's image an operator's node has uploaded between
// one start of the node and its stop.
type sentImage struct {
	by      *nodeRun
	variant string
	bytes   int64
}

// observe records the seeding status of the release on the operators' nodes.
func (s *shippedRelease) observe(w *World, now time.Duration) {
	if at, ok := w.observer.reachedAt(scenario.Condition{Event: scenario.SafeToLeave, Release: s.ref}); ok && s.safe == 0 {
		s.safe = at // the operator who waited for this may have left already
	}
	if !s.begun {
		if at, ok := w.observer.commandTime(s.digest); ok {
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
	for _, s := range w.outcomes.ships {
		x := Seeding{Release: string(s.ref), Shipped: s.at.Seconds(), SafeToLeave: secondsOrNil(s.safe), Left: secondsOrNil(s.left), Sent: 1, Stranded: []string{}}
		if s.safe == 0 && s.lastOn-s.lastInReach >= time.Minute {
			x.CutOff = secondsOrNil(max(s.lastInReach, s.at))
		}
		rel := w.release(s.digest)
		for _, l := range without[x.Release] {
			x.Most = max(x.Most, l.Fetched)
		}
		if w.anyDownloaded(s.ref, "") {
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
			if s.left != 0 && s.safe == 0 && !w.anyDownloaded(s.ref, model) && sent < needed {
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

// anyDownloaded reports whether a robot of the given model has ever had the whole image of a
// release. The model "" matches any robot.
func (w *World) anyDownloaded(ref scenario.Ref, model string) bool {
	return slices.ContainsFunc(w.allRobots(), func(r *robot) bool {
		_, had := w.observer.downloaded[string(ref)][r.name]
		return had && (model == "" || r.model == model)
	})
}

func secondsOrNil(d time.Duration) *float64 {
	if d == 0 {
		return nil
	}
	return new(d.Seconds())
}

// commandTime returns the time of the command that started the first rollout of a release.
func (x *observer) commandTime(release manifest.Digest) (time.Duration, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(x.rollouts)) {
		if r := x.rollouts[id]; r.Release.Digest == release {
			at, ok := x.commandTimes[r.Plan]
			return at, ok
		}
	}
	return 0, false
}

// sentNow returns how many copies of each release the running operator nodes have uploaded. If a
// release has several variants, it uses the variant with the most copies.
func (w *World) sentNow() map[*nodeRun]map[string]float64 {
	out := map[*nodeRun]map[string]float64{}
	for _, o := range clone(w, &w.operators) {
		l := o.running()
		if l == nil || l.node.View() == nil {
			continue
		}
		out[l] = map[string]float64{}
		for _, s := range l.node.Seeds() {
			if r := w.release(s.Release.Digest); r != nil && s.Bytes > 0 {
				name := string(r.spec.Ref())
				out[l][name] = max(out[l][name], float64(s.SentBytes)/float64(s.Bytes))
			}
		}
	}
	return out
}

// seedSent returns the uploaded copies of each release, summed over all runs of all operator nodes.
func (x *observer) seedSent() map[string]float64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	sum := map[string]float64{}
	for _, of := range x.sent {
		for name, times := range of {
			sum[name] += times
		}
	}
	return sum
}

// noteSent saves the current upload totals of the operators' nodes (see sentNow), because a node
// cannot be queried after it has stopped.
func (w *World) noteSent() {
	sent := w.sentNow()
	w.observer.mu.Lock()
	defer w.observer.mu.Unlock()
	maps.Copy(w.observer.sent, sent)
}

// noteShipped records that an operator has tried to ship r. Retries are recorded only once.
func (w *World) noteShipped(r *release) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.ContainsFunc(w.shipped, func(s shippedRelease) bool { return s.digest == r.Digest() }) {
		w.shipped = append(w.shipped, shippedRelease{ref: r.spec.Ref(), digest: r.Digest(), at: time.Since(Start)})
	}
}
