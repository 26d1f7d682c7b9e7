package netsim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// race makes several operators issue their commands at the same instant. Each operator tries only
// once, so a command that loses the race fails with an error.
func (w *World) race(ctx context.Context, f *scenario.Fault, _ []string) (func(), error) {
	all := clone(w, &w.operators)
	for i := range f.Race {
		if err := poll(ctx, func() bool { return errorOf(all[i].activeNode()) == nil }); err != nil {
			return nil, err
		}
	}
	var told sync.WaitGroup
	for i, word := range f.Race {
		s := stepOf(word, all[i].name)
		told.Go(func() {
			if err := w.doStep(ctx, s, &attempt{}); err != nil {
				w.truth.note(s.By, "step-failed", "%s %s: %s", word.Verb, word.Release, all[i].failure(err))
			} else {
				w.truth.noteAbout(subjectOf(s), s.By, "step", "%s %s", word.Verb, word.Release)
			}
		})
	}
	told.Wait()
	return nil, ctx.Err()
}

// stepOf converts one operator's command in a "race" fault into a step of the scenario's story.
func stepOf(word scenario.Word, by string) *scenario.Step {
	s, why := &scenario.Step{By: by}, "a race"
	switch word.Verb {
	case "ship":
		s.Ship = &scenario.Ship{Version: word.Release}
		strict.Fill(s.Ship)
	case "publish":
		s.Publish = &word.Release
	case "pause":
		s.Pause = &why
	case "resume":
		s.Resume = &why
	case "renew":
		s.Renew = &why
	case "rollback":
		s.Rollback = &scenario.Rollback{Reason: why}
	}
	return s
}

// moveVoters makes the swarm replace voters. No command replaces a voter directly, but the leader
// replaces a voter that has been unreachable for long enough. So moveVoters crashes one follower at
// a time, and restarts each follower after its replacement. The follower's payloads keep running.
func (w *World) moveVoters(ctx context.Context, f *scenario.Fault, _ []string) (func(), error) {
	r := rand.New(rand.NewPCG(w.random("move-voters", f.Draw).number(), 0))
	var moved []string
	for range f.MoveVoters.Count {
		lead := w.leaders()
		seats := slices.DeleteFunc(w.voters(), func(n string) bool {
			m := w.machineNamed(n)
			return slices.Contains(lead, n) || slices.Contains(moved, n) || m == nil || m.running() == nil
		})
		if len(seats) == 0 {
			w.truth.note("netsim", "voters", "no voter can be replaced")
			return nil, nil
		}
		m := w.machineNamed(seats[r.IntN(len(seats))])
		moved = append(moved, m.name)
		w.truth.note(m.name, "voters", "will be replaced as a voter")
		m.crash() // after a clean shutdown the others would wait longer
		if err := poll(ctx, func() bool { return !slices.Contains(w.voters(), m.name) }); err != nil {
			return nil, err
		}
		w.boot(ctx, m)
	}
	return nil, nil
}
