package update

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Status shows the target of a manual rollback in advance, because the swarm may have blocked it.
func TestStatusShowsTheTargetOfAManualRollback(t *testing.T) {
	slot := func(version string, n uint64) SlotRecord {
		d := manifest.Sum([]byte(version))
		return SlotRecord{Release: manifest.Ref{Version: version, Counter: n, Digest: d}, Manifest: d}
	}
	for _, good := range []bool{true, false} {
		rec := Baseline("app", A, slot("2.0", 2))
		rec.Slots[B] = slot("1.0", 1)
		rec.Slots[B].State, rec.Slots[B].Good = Whole, good
		u := New(rec, Config{})
		at := time.Unix(1e9, 0)
		u.Step(at, Restarted{Linked: true, Link: A, Marked: true, Mark: A, Running: true, Slot: A})
		to := u.Status().Before
		u.Step(at, Back{Reason: "asked", ByHand: true})
		if good {
			require.Equal(t, "1.0", to.Version)
			require.Equal(t, B, u.Record().Committed)
		} else {
			require.True(t, to.IsZero())
			require.Equal(t, A, u.Record().Committed)
		}
	}
}
