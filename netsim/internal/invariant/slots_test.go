package invariant

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/node/update"
)

func TestLossOfTheGoodSlotIsDetected(t *testing.T) {
	p := &payloadHistory{slot: update.A, good: []manifest.Digest{old.Digest}}
	was := PayloadState{Running: old, Committed: old}
	require.Empty(t, p.switchProblem("r", was, update.B, nil))
	require.Empty(t, p.switchProblem("r", PayloadState{}, update.A, nil), "the first release has none before it")
	require.Contains(t, p.switchProblem("r", was, update.A, nil), "holds its committed release")
	require.Contains(t, p.switchProblem("r", was, update.B, errors.New("torn")), "is damaged: torn")

	require.Empty(t, p.rollbackProblem("r", old))
	require.Contains(t, p.rollbackProblem("r", fresh), "never committed")

	require.Empty(t, p.bootProblem("r", was, old))
	require.Contains(t, p.bootProblem("r", was, fresh), "never committed")
	trial := PayloadState{Running: fresh, Committed: old, Trial: true, Ran: []manifest.Digest{old.Digest, fresh.Digest}}
	require.Empty(t, p.bootProblem("r", trial, fresh), "a trial goes on")
	require.Empty(t, p.bootProblem("r", trial, old))
}

func TestOverlongTrialIsDetected(t *testing.T) {
	const s = time.Second
	trial := PayloadState{Running: fresh, Committed: old, Trial: true}
	p := &payloadHistory{}
	look := func(st PayloadState, now, on time.Duration) string { return p.stuckReason("r", st, now, on, 60*s) }
	require.Empty(t, look(trial, 10*s, 1*s))
	require.Empty(t, look(trial, 70*s, 1*s), "60 s are allowed")
	require.Contains(t, look(trial, 71*s, 1*s), "has run 1.1")
	require.Empty(t, look(trial, 72*s, 1*s), "and is not told each second")
	require.Empty(t, look(PayloadState{Running: fresh, Committed: fresh}, 80*s, 1*s))
	require.Empty(t, look(trial, 90*s, 1*s), "a new trial has its own time")
	require.Empty(t, look(trial, 200*s, 150*s), "and a new life too")
	require.Contains(t, look(trial, 261*s, 150*s), "has run 1.1")
	require.Contains(t, func() string {
		look(PayloadState{Running: fresh, Committed: old}, 300*s, 1*s)
		return look(PayloadState{Running: fresh, Committed: old}, 361*s, 1*s)
	}(), "has run 1.1")
	require.Empty(t, look(PayloadState{Running: fresh}, 400*s, 1*s), "before the first commit there is nothing to go back to")
}

func TestLongestCommittedPeriodIsTracked(t *testing.T) {
	const s = time.Second
	p := &payloadHistory{}
	x := p.release(fresh.Digest)
	require.Zero(t, x.longest(100*s))
	x.from = 10 * s
	require.Equal(t, 5*s, x.longest(15*s))
	p.endCommit(fresh.Digest, 30*s)
	require.Equal(t, 20*s, x.longest(100*s))
	x.from = 90 * s
	require.Equal(t, 20*s, x.longest(100*s), "the longest without a break, not the sum")
	p.endCommit(old.Digest, 100*s) // never committed, so nothing changes
}

func TestUnverifiedSlotContentsAreDetected(t *testing.T) {
	p := &Payload{Robot: &Machine{Name: "r"}}
	require.Empty(t, slotFindings(p, nil))
	require.Equal(t, []string{"verified-first"}, names(slotFindings(p, errors.New("data differs"))))
	require.Equal(t, []string{"only-agreed-bytes"}, names(slotFindings(p, fmt.Errorf("%w: never built", ErrNotAgreed))))
}

func TestSecondLeaderInATermIsDetected(t *testing.T) {
	l := leaderships{}
	require.Empty(t, l.secondLeader(leaderTerm{generation: 1, term: 4}, "a"))
	require.Empty(t, l.secondLeader(leaderTerm{generation: 1, term: 4}, "a"))
	require.Empty(t, l.secondLeader(leaderTerm{generation: 1, term: 5}, "b"))
	require.Empty(t, l.secondLeader(leaderTerm{generation: 2, term: 4}, "b"), "a generation counts anew")
	require.Equal(t, []string{"one-leader"}, names(l.secondLeader(leaderTerm{generation: 1, term: 4}, "b")))
}

func TestExceededSizeLimitsAreDetected(t *testing.T) {
	require.Empty(t, overLimit("r", []size{{"x", 8, 8}}))
	require.Equal(t, []string{"within-caps"}, names(overLimit("r", []size{{"x", 8, 8}, {"y", 9, 8}})))
	require.Empty(t, overLimit("r", messageSizes(512, 16)))
	require.Len(t, overLimit("r", messageSizes(513, 17)), 2)

	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "raft", "snapshots", "1"), 0o755))
	file := filepath.Join(dir, "raft", "snapshots", "1", "state.bin")
	for _, c := range []struct{ bytes, want int }{{consensus.MaxSnapshotBytes, 0}, {consensus.MaxSnapshotBytes + 1, 1}} {
		require.NoError(t, os.WriteFile(file, make([]byte, c.bytes), 0o600))
		sizes, _, err := filesOf(dir)
		require.NoError(t, err)
		require.Len(t, sizes, 2, "and all files together")
		require.Len(t, overLimit("r", sizes), c.want)
	}
	none, _, err := filesOf(filepath.Join(dir, "nothing"))
	require.NoError(t, err)
	require.Empty(t, overLimit("r", none))
}
