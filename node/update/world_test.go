package update

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// epoch is the start time of every test. Only differences matter.
var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func release(version string, counter uint64) manifest.Ref {
	return manifest.Ref{Version: version, Counter: counter, Digest: manifest.Sum([]byte("release " + version))}
}

func variant(version string) *manifest.Variant {
	return &manifest.Variant{
		Name: "mk1", Manifest: manifest.Sum([]byte("image " + version)), ManifestBytes: 100, Bytes: 1000,
		Driver: "dirslot", Run: []string{"bin/nav"},
	}
}

func content(version string, counter uint64) SlotRecord {
	v := variant(version)
	return SlotRecord{Release: release(version, counter), Variant: v.Name, Manifest: v.Manifest, Run: v.Run, Driver: v.Driver}
}

// behaviour describes how a release's image acts in a world.
type behaviour struct {
	unwell  bool          // its probes fail
	exits   bool          // it always exits immediately
	later   time.Duration // once committed, it exits this long after each start
	hangs   time.Duration // it hangs the machine this long after each start
	noStart bool
	until   time.Duration // if set, the robot is repaired at this time, and the image works from then on
}

// cut is the panic value that simulates a power failure or a killed daemon during a step.
type cut struct{ power bool }

// A world models a robot: the state that outlives the daemon, and a driver that can be interrupted
// before and after each effect of an action.
type world struct {
	t    *testing.T
	now  time.Time
	u    *Updater
	disk []byte // the record; nil is none

	linked, marked, running bool
	link, mark, slot        Slot
	image                   [2]manifest.Digest // contents of each slot; zero is garbage
	staged                  [2]bool            // read back since it was last written
	committed               map[manifest.Digest]bool
	trials                  map[manifest.Digest]int // starts of an image before its commit
	mostTrials              int                     // of one image
	quiet                   time.Duration           // idle time after which the robot counts as settled
	behaves                 map[manifest.Digest]behaviour
	startedAt               time.Time
	off                     bool        // a technician has stopped the payload
	hand                    []time.Time // times of the technician's alternating stops and starts
	byes                    []time.Time // times of clean shutdowns

	order   func() []Event // events of the newest order, resent after each restart
	orders  []time.Time    // times at which the order changes
	queue   []Event
	effects int // so far
	cutAt   int // effect at which to crash; -1 is none
	power   bool
	fired   bool
	saveBad bool
	story   []chapter

	shares  *world     // if set, effects are counted and cut there
	onStart func(Slot) // may be nil
}

func newWorld(t *testing.T, cutAt int, power bool) *world {
	return &world{
		t: t, now: epoch, cutAt: cutAt, power: power, committed: map[manifest.Digest]bool{},
		trials: map[manifest.Digest]int{}, mostTrials: MaxAttempts, quiet: time.Minute, behaves: map[manifest.Digest]behaviour{}, order: func() []Event { return nil },
	}
}

// A chapter is one step in a world's history.
type chapter struct {
	now     time.Time
	event   Event
	actions []Action
}

// tell prints the latest history if the test has failed.
func (w *world) tell() {
	if !w.t.Failed() {
		return
	}
	for _, c := range w.story[max(0, len(w.story)-60):] {
		w.t.Logf("+%v %s %v", c.now.Sub(epoch), c.event, c.actions)
	}
}

// withBaseline lets v1 run from slot a, as after `starling adopt`.
func (w *world) withBaseline() *world {
	rec := Baseline("app", A, content("v1", 1))
	w.disk, w.image[A], w.staged[A] = rec.Encode(), variant("v1").Manifest, true
	w.committed[w.image[A]] = true
	w.linked, w.marked, w.running = true, true, true
	return w
}

// effect marks a point at which a crash can happen.
func (w *world) effect() {
	if w.shares != nil {
		w = w.shares
	}
	w.effects++
	if w.effects == w.cutAt {
		w.fired = true
		panic(cut{w.power})
	}
}

// boot makes a new Updater from what is on disk.
func (w *world) boot() {
	rec := NewRecord("app")
	if w.disk != nil {
		var err error
		rec, err = DecodeRecord(w.disk)
		require.NoError(w.t, err)
	}
	w.u, w.queue = New(rec, Config{}), nil
	e := Restarted{Linked: w.linked, Link: w.link, Marked: w.marked, Mark: w.mark, Running: w.running, Slot: w.slot}
	if w.off {
		e.Stopped = byHand
	}
	w.queue = append([]Event{e}, w.order()...)
}

// play runs until the robot settles or limit passes, recovering from crashes.
func (w *world) play(limit time.Duration) {
	end := w.now.Add(limit)
	for last, since := -1, w.now; w.now.Before(end) && w.now.Sub(since) < w.quiet; {
		if w.effects != last {
			last, since = w.effects, w.now
		}
		func() {
			defer func() {
				switch c := recover().(type) {
				case nil:
				case cut:
					if c.power {
						w.running, w.off = false, false
					}
					w.boot()
				default:
					panic(c)
				}
			}()
			w.round()
		}()
	}
}

// round delivers a pending event, or else a probe, or else advances the time.
func (w *world) round() {
	if w.u == nil {
		w.boot()
	}
	if len(w.queue) == 0 {
		w.now = w.now.Add(5 * time.Second)
		w.queue = w.happens()
	}
	e := w.queue[0]
	w.queue = w.queue[1:]
	w.step(e)
}

// happens returns the payload and timer events of the next five seconds.
func (w *world) happens() []Event {
	if len(w.orders) > 0 && !w.now.Before(w.orders[0]) {
		w.orders = w.orders[1:]
		return append([]Event{Tick{}}, w.order()...)
	}
	if len(w.hand) > 0 && !w.now.Before(w.hand[0]) {
		w.hand = w.hand[1:]
		return []Event{w.technician()}
	}
	if len(w.byes) > 0 && !w.now.Before(w.byes[0]) {
		w.byes = w.byes[1:]
		w.step(Leaving{})
		panic(cut{power: true})
	}
	if !w.running {
		return []Event{Tick{}}
	}
	b := w.behaviourOf(w.image[w.slot])
	if b.hangs > 0 && w.now.Sub(w.startedAt) >= b.hangs {
		panic(cut{power: true})
	}
	dies := b.exits || (b.later > 0 && w.committed[w.image[w.slot]] && w.now.Sub(w.startedAt) >= b.later)
	if dies {
		w.running = false
		return []Event{Tick{}, PayloadExited{Slot: w.slot, Reason: "exit status 1"}}
	}
	return []Event{Tick{}, Probe{OK: !b.unwell, Reason: "probe web: no answer"}}
}

// behaviourOf returns how an image acts at the current time.
func (w *world) behaviourOf(image manifest.Digest) behaviour {
	if b := w.behaves[image]; b.until == 0 || w.now.Sub(epoch) < b.until {
		return b
	}
	return behaviour{}
}

// technician stops the payload, or starts what the link points to.
func (w *world) technician() Event {
	if len(w.hand)%2 == 1 {
		w.off, w.running = true, false
		return PayloadStopped{byHand}
	}
	w.off, w.running, w.slot, w.startedAt = false, true, w.link, w.now
	return PayloadStarted{w.slot}
}

func (w *world) step(e Event) {
	actions := w.u.Step(w.now, e)
	w.story = append(w.story, chapter{w.now, e, actions})
	if err := w.u.check(); err != nil {
		w.t.Fatalf("after %s: %v", e, err)
	}
	saved := false
	for _, a := range actions {
		w.effect()
		if s, ok := a.(Save); ok && w.saveBad {
			w.step(SaveFailed{"no space left on device"})
			return
		} else if ok {
			w.refunds(e, s.Record)
			w.disk = s.Record.Encode()
			if s.Record.HasCommitted {
				w.committed[w.image[s.Record.Committed]] = true
			}
			w.effect()
			saved = true
			continue
		}
		w.execute(a)
		w.effect()
	}
	if saved {
		w.step(Saved{}) // before any other event
	}
}

// refunds checks that an attempt is refunded only after a healthy start or a deliberate stop.
func (w *world) refunds(e Event, next Record) {
	if w.disk == nil {
		return
	}
	was, err := DecodeRecord(w.disk)
	require.NoError(w.t, err)
	if was.Phase != member.Trial || next.Phase != member.Trial || next.Attempts <= was.Attempts {
		return
	}
	require.Equal(w.t, was.Attempts+1, next.Attempts)
	w.trials[w.image[next.Into]]--
	switch e.(type) {
	case Leaving, PayloadStopped, ActivateFailed:
	default:
		require.True(w.t, w.running && w.slot == next.Into && !w.behaviourOf(w.image[w.slot]).unwell, "an attempt comes back for nothing")
		require.GreaterOrEqual(w.t, w.now.Sub(w.startedAt), minRefundDelay)
	}
}

func (w *world) later(e Event) { w.queue = append(w.queue, e) }

func (w *world) execute(a Action) {
	switch a := a.(type) {
	case Fetch:
		if w.running && w.slot == a.Slot {
			w.t.Fatal("writes into the slot that runs")
		}
		w.image[a.Slot], w.staged[a.Slot] = manifest.Digest{}, false
		w.effect()
		w.image[a.Slot] = a.Variant.Manifest
		w.later(FetchDone{a.Op})
	case Stage:
		w.staged[a.Slot] = w.image[a.Slot] == a.Content.Manifest
		if !w.staged[a.Slot] {
			w.later(StageFailed{Op: a.Op, Err: "chunk 3 differs", Damaged: true})
			return
		}
		w.later(StageDone{a.Op})
	case Arm:
		w.later(Granted{a.Op})
	case Switch:
		w.running = false
		w.effect()
		w.linked, w.link = true, a.To
		w.effect()
		if a.Still {
			w.later(Activated{a.Op})
			return
		}
		w.start(a.To, a.Op)
	case Start:
		w.running = false
		w.start(a.Slot, a.Op)
	case Stop:
		w.running = false
		w.later(Stopped(a))
	case Commit:
		w.marked, w.mark = true, a.Slot
		w.later(CommitDone{a.Op})
	}
}

func (w *world) start(s Slot, op uint32) {
	require.False(w.t, w.off, "starts what a technician has stopped")
	d := w.image[s]
	require.True(w.t, w.staged[s], "starts slot %s, which was not read back", s)
	if !w.committed[d] {
		w.trials[d]++
		require.LessOrEqual(w.t, w.trials[d], w.mostTrials, "an uncommitted release is started too often")
	}
	if w.behaviourOf(d).noStart {
		w.later(ActivateFailed{Op: op, Err: "no such file"})
		return
	}
	if w.onStart != nil {
		w.onStart(s)
	}
	w.running, w.slot, w.startedAt = true, s, w.now
	w.later(Activated{op})
}

// settled checks the invariants of a robot that has settled.
func (w *world) settled(context string) {
	r := w.u.Record()
	require.NotEqual(w.t, member.Trial, r.Phase, context)
	require.NotEqual(w.t, member.Reverting, r.Phase, context)
	if loops := w.behaves[w.image[r.Committed]].later > 0; loops && !w.running {
		return // it has just exited again, and has no fallback
	}
	require.Equal(w.t, r.HasCommitted, w.running, "%s: %s", context, w.u.Status())
	if w.running {
		require.Equal(w.t, r.Committed, w.slot, context)
		require.True(w.t, w.committed[w.image[w.slot]], "%s: runs what was never committed", context)
		require.Equal(w.t, r.Slots[w.slot].Manifest, w.image[w.slot], context)
		require.True(w.t, w.linked && w.link == w.slot, "%s: the link points elsewhere", context)
		require.True(w.t, w.marked && w.mark == w.slot, "%s: the mark stands elsewhere", context)
	}
	rec, err := DecodeRecord(w.disk)
	require.NoError(w.t, err, context)
	require.Equal(w.t, rec.Committed, r.Committed, context)
}

func (w *world) runs() string {
	if !w.running {
		return "nothing"
	}
	for _, v := range []string{"v1", "v2", "v3"} {
		if w.image[w.slot] == variant(v).Manifest {
			return v
		}
	}
	return fmt.Sprintf("rubbish in %s", w.slot)
}

// check verifies the invariants that hold after every step.
func (u *Updater) check() error {
	if err := u.rec.Check(); err != nil {
		return err
	}
	if n := len(u.exits); n > CrashLoop {
		return fmt.Errorf("%d exits remembered", n)
	}
	if u.prep != prepNone && !preparing(u.rec.Phase) {
		return fmt.Errorf("preparing in phase %s", u.rec.Phase)
	}
	for i, a := range u.out {
		if _, ok := a.(Save); ok && i > 0 {
			return fmt.Errorf("a save at place %d", i)
		}
	}
	return nil
}
