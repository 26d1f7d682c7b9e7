package install

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install/recordfile"
	"github.com/starling-swarm/starling/node/update"
)

// A life is a minimal daemon: the state machine, the record on disk, and real processes in real
// slots. It can die before any action.
type life struct {
	*rig
	u     *update.Updater
	d     Driver
	file  *recordfile.File
	now   time.Time
	left  int      // actions until the daemon dies; negative means never
	power bool     // the payload dies with it
	steps []string // the actions so far
}

// born starts a daemon on the state that the previous one left.
func (l *life) born() []update.Event {
	l.d = l.open()
	rec, err := l.file.Load()
	require.NoError(l.t, err)
	l.u = update.New(rec, update.Config{})
	f, err := l.d.Find(bounded(l.t))
	require.NoError(l.t, err)
	digest := manifest.Sum([]byte("v2"))
	return []update.Event{f.Event(false), update.Wanted{
		Release: manifest.Ref{Version: "2.0.0", Counter: 2, Digest: digest}, MayArm: true, Rollout: 1,
		Variant:    &manifest.Variant{Name: "mk1", Manifest: digest, Driver: "dirslot", Run: []string{"run"}},
		MinHealthy: 10 * time.Second, HealthyDeadline: time.Minute,
	}}
}

// do executes one action. It returns false if the daemon dies instead.
func (l *life) do(a update.Action) (answer update.Event, alive bool) {
	switch a := a.(type) { // an interruption before these is equivalent to one before the next action
	case update.Report:
		return nil, true
	case update.Arm:
		return update.Granted{Op: a.Op}, true
	case update.Fetch:
		l.write(a.Slot, wheels)
		return update.FetchDone{Op: a.Op}, true
	}
	l.steps = append(l.steps, fmt.Sprintf("%T in %s", a, l.u.Record().Phase))
	if l.left == 0 {
		if l.left--; l.power {
			l.kill()
		}
		return nil, false
	}
	l.left--
	ctx := bounded(l.t)
	payload := func(s update.Slot, c update.SlotRecord) Payload {
		return Payload{Slot: s, Release: c.Release, Manifest: c.Manifest, Run: c.Run}
	}
	started := func(op uint32, err error) update.Event {
		require.NoError(l.t, err)
		l.started()
		return update.Activated{Op: op}
	}
	switch a := a.(type) {
	case update.Save:
		require.NoError(l.t, l.file.Save(a.Record))
		return update.Saved{}, true
	case update.Stage:
		require.NoError(l.t, l.d.Install(ctx, payload(a.Slot, a.Content)))
		return update.StageDone{Op: a.Op}, true
	case update.Stop:
		require.NoError(l.t, l.d.Stop(ctx))
		return update.Stopped(a), true
	case update.Switch:
		return started(a.Op, l.d.Activate(ctx, payload(a.To, a.Content), a.Back)), true
	case update.Start:
		return started(a.Op, l.d.Start(ctx, payload(a.Slot, a.Content))), true
	case update.Commit:
		require.NoError(l.t, l.d.Commit(ctx, payload(a.Slot, a.Content)))
		return update.CommitDone{Op: a.Op}, true
	}
	return nil, true
}

// live runs until the update has ended, and restarts the daemon when it dies.
func (l *life) live(healthy bool) {
	events := l.born()
	for range 200 {
		if len(events) == 0 {
			if p := l.u.Record().Phase; p == member.Reverted || p == member.Committed {
				return
			}
			l.now = l.now.Add(2 * time.Second)
			events = []update.Event{update.Probe{OK: healthy, Reason: "probe"}, update.Tick{}}
		}
		e := events[0]
		events = events[1:]
		var saved []update.Event
		for _, a := range l.u.Step(l.now, e) {
			answer, alive := l.do(a)
			if !alive {
				events, saved = l.born(), nil
				break
			}
			if _, ok := answer.(update.Saved); ok {
				saved = []update.Event{answer}
			} else if answer != nil {
				events = append(events, answer)
			}
		}
		events = append(saved, events...)
	}
	l.t.Fatal("the update did not end")
}
