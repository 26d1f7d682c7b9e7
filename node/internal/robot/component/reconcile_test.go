package component

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// A frozen robot cancels all pending work, including retries. A trial or rollback in progress
// continues.
func TestFreezeCancelsPendingWork(t *testing.T) {
	r, _ := newLone(t)
	for p := member.Idle; int(p) < member.Phases; p++ {
		r.current.Store(&Snapshot{Status: update.Status{Phase: p}})
		for _, v := range []*verified.View{{Halted: true, HaltReason: "fire"}, {Alarm: "two truths"}} {
			e := r.desiredWhileFrozen(v)
			if p == member.Trial || p == member.Reverting {
				require.Nil(t, e, p.String())
			} else {
				require.IsType(t, update.Unwanted{}, e, p.String())
			}
		}
	}
}

// A frozen robot leaves a release only if the swarm has rolled it back, and only while there is no
// alarm.
func TestFrozenRobotLeavesOnlyARolledBackRelease(t *testing.T) {
	good, bad := manifest.Ref{Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}, manifest.Ref{Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	v := &verified.View{Halted: true, HaltReason: "fire", Order: &order.Order{Components: []order.Component{{Name: "app", Active: good}}, Quarantine: []manifest.Digest{bad.Digest}}}
	r, _ := newLone(t)
	runs := func(committed manifest.Ref, p member.Phase, about manifest.Ref) {
		r.current.Store(&Snapshot{Status: update.Status{Phase: p, Release: about}, Committed: committed})
	}
	runs(bad, member.Committed, bad)
	require.True(t, r.MustRollBack(v))
	runs(good, member.Committed, good)
	require.False(t, r.MustRollBack(v))
	require.IsType(t, update.Unwanted{}, r.desiredWhileFrozen(v))

	runs(good, member.Trial, bad)
	require.IsType(t, update.Unwanted{}, r.desiredWhileFrozen(v), "a trial of what is taken back ends")
	v.Order.Quarantine = nil
	require.Nil(t, r.desiredWhileFrozen(v), "any other runs to its end")

	v.Order.Quarantine, v.Alarm = []manifest.Digest{bad.Digest}, "two truths"
	runs(bad, member.Committed, bad)
	require.False(t, r.MustRollBack(v))
}
