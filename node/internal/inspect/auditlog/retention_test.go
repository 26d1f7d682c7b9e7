package auditlog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

func TestTheLogGrowsWithTheDiskButDoesNotFillIt(t *testing.T) {
	const gib = 1 << 30
	var free, total int64
	b := budget{disk: func(string) (int64, int64, error) { return free, total, nil }}
	for _, c := range []struct{ size, used, free, total, want int64 }{
		{0, 0, gib / 2, gib, audit.MaxBytes},
		{0, 0, 100 * gib, 200 * gib, 10 * gib},
		{50 * gib, 0, 100 * gib, 200 * gib, 50 * gib},
		{0, 3 * gib, 21 * gib, 200 * gib, 4 * gib},
		{0, 3 * gib, 0, 200 * gib, 3 * gib},     // a program has filled the disk
		{0, 3*gib + 99, 0, 200 * gib, 3 * gib},  // the log does not grow
		{0, 3*gib - 99, 99, 200 * gib, 3 * gib}, // or shrink
		{0, 3 * gib, 100 * gib, 200 * gib, 10 * gib},
	} {
		b.size, free, total = c.size, c.free, c.total
		limit, err := b.limit("", c.used)
		require.NoError(t, err)
		require.Equal(t, c.want, limit, "%+v", c)
	}
}

func TestAWarningPrecedesTheFirstDeletionByMonths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day, size = 24 * time.Hour, 128 << 10
		b := newBench(t, member.Base, 1)
		began := time.Now()
		live := func(size int64) { // five days; the recorder is mostly off, which saves its heartbeats
			b.run(size, 4<<10)
			b.says(1, fmt.Sprint(time.Now()), member.Committed)
			time.Sleep(time.Minute)
			b.stop()
			time.Sleep(5 * day)
		}
		for live(size); b.Shortage(b.view) == ""; live(size) {
			require.FileExists(t, b.segments.path(1))
		}
		require.Greater(t, time.Since(began), 60*day, "the warning came too early")
		require.Regexp(t, `^the audit log is at .* of 128.0 KiB, and at the present rate reaches the limit in about [456] months; .* those of 2000-01-01$`, b.Shortage(b.view))
		b.cfg.Keep = 100 * day
		require.Empty(t, b.Shortage(b.view), "the records are no longer needed by then")

		for range 3 * 30 / 5 {
			live(size)
		}
		require.NotEmpty(t, b.Shortage(b.view))
		for range 6 * 30 / 5 {
			live(4 * size)
		}
		require.Empty(t, b.Shortage(b.view))
		require.Greater(t, b.bytes(), int64(size))
		require.FileExists(t, b.segments.path(1), "the larger size has saved all records")
	})
}
