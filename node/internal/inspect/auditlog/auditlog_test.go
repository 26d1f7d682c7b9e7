package auditlog

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// A bench is member 0 with its recorder. The robots have indexes from 1.
type bench struct {
	boots uint64
	*Recorder
	t        *testing.T
	dir      string
	view     *verified.View
	keys     []ed25519.PrivateKey
	sequence uint64
	stop     func()

	extraSilence func(member.Index) time.Duration // for later runs
}

func newBench(t *testing.T, role member.Role, robots int) *bench {
	b := &bench{t: t, dir: filepath.Join(t.TempDir(), "audit")}
	roster := &member.Roster{Format: 1, Swarm: "orchard", Epoch: 1}
	for i := range 1 + robots {
		seed := manifest.Sum(fmt.Append(nil, i))
		b.keys = append(b.keys, ed25519.NewKeyFromSeed(seed[:]))
		roster.Members = append(roster.Members, member.Member{Index: member.Index(i), ID: member.ID(fmt.Sprint("r", i)), Key: envelope.KeyOf(b.keys[i])})
	}
	roster.Members[0].Role = role
	own := []envelope.Key{envelope.KeyOf(b.keys[0])}
	bundle, err := trust.Init(own, 1, own, trust.Signers{Owner: b.keys[:1], Operator: b.keys[:1]}, time.Now())
	require.NoError(t, err)
	set, err := trust.Open(manifest.Sum(bundle.Roots[0]), bundle, nil, time.Time{})
	require.NoError(t, err)
	sealed := envelope.New(envelope.Roster, 1, envelope.SwarmScope("orchard"), roster).Sign(b.keys[0]).Encode()
	b.view = &verified.View{Swarm: "orchard", Root: set.Root(), Key: own[0], Trust: set, Roster: roster, SealedRoster: sealed, Learnt: time.Now()}
	t.Cleanup(func() { b.stop() })
	b.run(audit.MaxBytes, minGrowth)
	return b
}

// run restarts the recorder.
func (b *bench) run(most, least int64) {
	if b.stop != nil {
		b.stop()
	}
	r := New(Config{Dir: b.dir, Key: b.keys[0], View: func() *verified.View { return b.view }, Batch: time.Second, Silence: 4 * time.Minute, Log: slog.New(slog.DiscardHandler)})
	r.cfg.ExtraSilence = b.extraSilence
	r.segments.budget.size, r.segments.minGrowth = most, least
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	b.Recorder, b.stop = r, func() {
		cancel()
		require.NoError(b.t, <-done)
		b.stop = func() {}
	}
	synctest.Wait()
}

func (b *bench) says(robot int, release string, phase member.Phase) {
	b.sequence++
	d := manifest.Sum([]byte(release))
	h := &member.Health{Format: 1, Robot: member.Index(robot), Boot: 1<<60 + b.boots, Sequence: 1<<32 + b.sequence, Component: "app", Release: d, Running: d, Phase: phase}
	b.RecordReport(h, h.Seal("orchard").Sign(b.keys[robot]).Encode())
}

// at returns the segment that covers a time, and its number of records of each kind.
func (b *bench) at(at time.Time) (o audit.Opening, kinds map[audit.Kind]int, data []byte) {
	p := b.ReadPage(b.t.Context(), &audit.Request{At: at.UnixMilli()})
	require.Empty(b.t, p.Refusal)
	for data = p.Data; uint64(len(data)) < p.Head.Bytes; {
		data = append(data, b.ReadPage(b.t.Context(), &audit.Request{Segment: p.Head.Segment, Offset: uint64(len(data))}).Data...)
	}
	require.Equal(b.t, p.Head.Sum, manifest.Sum(data))
	all, _, _ := audit.Parse(data)
	kinds = map[audit.Kind]int{}
	for _, r := range all {
		kinds[r.Kind]++
	}
	o, _ = parseOpening(all, b.view.Root)
	return o, kinds, data
}

func (b *bench) bytes() (sum int64) {
	all, err := b.segments.list()
	require.NoError(b.t, err)
	for _, s := range all {
		sum += s.bytes
	}
	return sum
}

func TestOnlyChangesAreRecordedAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		observe := (&rollout.Decision{Format: 1, Kind: rollout.KindObserve}).Encode()
		for range 2 {
			for range 10 {
				b.says(1, "1.0", member.Committed)
				time.Sleep(time.Minute)
			}
			b.RecordApplied(1, 7, observe)
			b.run(audit.MaxBytes, minGrowth)
		}
		b.says(1, "1.1", member.Trial)
		b.says(1, "1.1", member.Committed)
		time.Sleep(7 * time.Minute)
		o, kinds, _ := b.at(time.Now())
		require.EqualValues(t, 1, o.Number)
		delete(kinds, audit.Beat)
		// The robot is present after each of three starts, and silent at the end.
		require.Equal(t, map[audit.Kind]int{audit.Opened: 1, audit.Started: 3, audit.Trust: 1, audit.Roster: 1, audit.Switch: 2, audit.Report: 1, audit.Presence: 4, audit.Decision: 1}, kinds)
	})
}

func TestRobotRestartIsRecordedAsSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		for b.boots = range 2 {
			b.says(1, "1.0", member.Committed)
			time.Sleep(20 * time.Second)
		}
		_, kinds, _ := b.at(time.Now())
		require.Equal(t, 3, kinds[audit.Presence], "heard, silent, heard")
	})
}

func TestARobotThatReportsRarelyIsSilentLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		b.extraSilence = func(member.Index) time.Duration { return 5 * time.Minute }
		b.run(audit.MaxBytes, minGrowth)
		b.says(1, "1.0", member.Committed)
		for want := 1; want <= 2; want++ {
			time.Sleep(7 * time.Minute)
			_, kinds, _ := b.at(time.Now())
			require.Equal(t, want, kinds[audit.Presence])
		}
	})
}

func TestNonVotingRobotWritesNoLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Robot, 1)
		b.says(0, "1.0", member.Committed)
		time.Sleep(time.Hour)
		require.Zero(t, b.ReadPage(t.Context(), &audit.Request{}).Head)
		require.NoDirExists(t, b.dir)
	})
}

func TestTornSegmentIsKeptAndContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		b.says(1, "1.0", member.Committed)
		time.Sleep(time.Minute)
		then := time.Now()
		_, _, data := b.at(then)
		b.stop()
		torn := data[:len(data)-5]
		require.NoError(t, os.WriteFile(b.segments.path(1), torn, 0o600))
		time.Sleep(time.Minute)
		b.run(audit.MaxBytes, minGrowth)
		o, kinds, _ := b.at(time.Now())
		_, last, _ := audit.Parse(torn)
		require.EqualValues(t, 2, o.Number)
		require.Equal(t, last, o.Previous)
		require.Equal(t, 1, kinds[audit.Switch], "what the robot ran is carried on")
		_, _, data = b.at(then)
		require.Equal(t, torn, data)
	})
}

func TestFailedWritesAreRecordedAsAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		time.Sleep(time.Minute)
		require.NoError(t, os.Rename(b.dir, b.dir+".away"))
		require.NoError(t, os.WriteFile(b.dir, nil, 0o600))
		b.says(1, "1.0", member.Committed)
		time.Sleep(10 * time.Minute)
		require.NoError(t, os.Remove(b.dir))
		require.NoError(t, os.Rename(b.dir+".away", b.dir))
		_, kinds, _ := b.at(time.Now())
		require.Equal(t, 1, kinds[audit.Missed])
		require.Equal(t, 1, kinds[audit.Switch])
	})
}

func TestOldestSegmentsAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 64 << 10
		b := newBench(t, member.Base, 2)
		b.run(most, 4<<10)
		b.says(2, "old", member.Committed)
		began := time.Now()
		for i := range 1200 {
			b.says(1, fmt.Sprint(i), member.Committed)
			time.Sleep(reportEvery)
		}
		synctest.Wait()
		require.InDelta(t, most-16<<10, b.bytes(), 16<<10)
		o, _, data := b.at(began)
		require.Greater(t, o.Number, uint64(1))
		require.Contains(t, string(data), "2/app", "a robot that has long been silent is still known")
	})
}

func TestOneRobotCannotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 2)
		for i := range 3600 {
			b.says(1, fmt.Sprint(i), member.Committed)
			time.Sleep(time.Second)
		}
		b.says(2, "1.0", member.Committed)
		_, kinds, _ := b.at(time.Now())
		require.InDelta(t, reportBurst+12+1, kinds[audit.Switch], 1)
		require.Equal(t, 3, kinds[audit.Presence], "both were heard, and one is thinned")
	})
}

// TestSizesMatchTheManual checks the sizes that the manual states.
func TestSizesMatchTheManual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1000)
		time.Sleep(time.Minute)
		began := b.bytes()
		time.Sleep(24 * time.Hour)
		idle := b.bytes() - began
		for i := range 1000 {
			b.says(1+i, "1.0", member.Committed)
		}
		time.Sleep(time.Minute)
		_, _, data := b.at(time.Now())
		t.Logf("a quiet day: %d bytes; a segment of 1,000 robots begins with %d", idle, len(data))
		require.Less(t, idle, int64(16<<10))
		require.Less(t, len(data), 512<<10)
	})
}

func TestDecisionsAreRecordedAfterAForgedGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		observe := (&rollout.Decision{Format: 1, Kind: rollout.KindObserve}).Encode()
		b.RecordApplied(1<<32-1, 7, observe)
		b.RecordApplied(2, 3, observe)
		time.Sleep(time.Minute)
		_, kinds, _ := b.at(time.Now())
		require.Equal(t, 2, kinds[audit.Decision])
	})
}
