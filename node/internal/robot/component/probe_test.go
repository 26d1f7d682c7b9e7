package component

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/update"
)

// slowNode blocks the event loop at each report.
type slowNode struct {
	*loneNode
	busy atomic.Bool
}

func (n *slowNode) RecordStatus(string, update.Status) {
	n.busy.Store(true)
	time.Sleep(2 * time.Second)
	n.busy.Store(false)
}

type proberFunc func() error

func (f proberFunc) Probe(context.Context) error { return f() }

// committed gives r a committed release in slot A, and a probe that runs once an hour.
func committed(t *testing.T, r *Runner, ask proberFunc) install.Payload {
	rec := r.u.Record()
	rec.Phase, rec.HasCommitted, rec.Result = member.Committed, true, member.Good
	release := manifest.Ref{Version: "1.0", Counter: 1, Digest: manifest.Sum(nil)}
	rec.Slots[update.A] = update.SlotRecord{Release: release, Manifest: manifest.Sum(nil), State: update.Whole, Good: true}
	r.u = update.New(rec, r.cfg.Update)
	var err error
	r.probes, err = install.NewProbes([]install.Watch{{Name: "seldom", Every: time.Hour, Prober: ask}})
	require.NoError(t, err)
	return r.payload(update.A, rec.Slots[update.A])
}

func runFor(t *testing.T, r *Runner, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	require.NoError(t, r.Run(ctx))
}

// The start completes while the event loop is blocked. A probe result that the state machine
// received before the start event would be lost.
func TestProbesBeginAfterTheStartEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, lone := newLone(t)
		n := &slowNode{loneNode: lone}
		driver := installtest.New(t.TempDir(), func(manifest.Ref) installtest.Behaviour { return installtest.Behaviour{StartTakes: time.Second} })
		r.node.History, r.cfg.Installer = n, driver
		var asked, early atomic.Int32
		require.NoError(t, driver.Move(t.Context(), committed(t, r, func() error {
			if asked.Add(1); n.busy.Load() {
				early.Add(1)
			}
			return nil
		})))
		runFor(t, r, 5*time.Minute)
		require.EqualValues(t, 1, asked.Load())
		require.Zero(t, early.Load())
		require.NotZero(t, r.Status().Healthy, "the one answer counts")
	})
}

// unwilling defers every switch.
type unwilling struct {
	*installtest.Driver
	refused atomic.Bool
}

func (d *unwilling) Activate(context.Context, install.Payload, bool) error {
	d.refused.Store(true)
	return install.ErrLater
}

func TestProgramIsProbedWhileARollbackIsDeferred(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newLone(t)
		driver := &unwilling{Driver: installtest.New(t.TempDir(), nil)}
		r.cfg.Installer = driver
		var askedSince atomic.Bool
		committed(t, r, func() error {
			askedSince.Store(driver.refused.Load())
			return nil
		})
		bad := update.SlotRecord{Release: manifest.Ref{Version: "1.1", Counter: 2, Digest: manifest.Sum([]byte("1.1"))}, Manifest: manifest.Sum([]byte("image")), State: update.Whole}
		rec := r.u.Record()
		rec.Phase, rec.Current, rec.Into, rec.Target, rec.Slots[update.B] = member.Trial, update.B, update.B, bad.Release, bad
		rec.Attempts, rec.TrialLeft, rec.MinHealthy = 1, 120, 600 // the trial ends before it can be healthy for long enough
		r.u = update.New(rec, r.cfg.Update)
		require.NoError(t, driver.Driver.Activate(t.Context(), r.payload(update.B, bad), false))
		runFor(t, r, 5*time.Minute)
		require.Equal(t, member.Reverting, r.Status().Phase)
		require.True(t, askedSince.Load())
	})
}
