package component

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// stalledTargets waits for a document that never arrives.
type stalledTargets struct{ Targets }

func (stalledTargets) Wanted(ctx context.Context, _ *verified.View, _ string) (update.Event, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestFreezeAndRollbackCancelAFetch(t *testing.T) {
	good, bad := manifest.Ref{Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}, manifest.Ref{Version: "1.1", Digest: manifest.Sum([]byte("1.1"))}
	rolledBack := &order.Order{Components: []order.Component{{Name: "app", Active: good}}, Quarantine: []manifest.Digest{bad.Digest}}
	for name, c := range map[string]struct {
		next    verified.View
		cancels bool
	}{
		"freeze":       {verified.View{Halted: true}, true},
		"alarm":        {verified.View{Alarm: "two states"}, true},
		"rollback":     {verified.View{Order: rolledBack}, true},
		"other change": {verified.View{Order: &order.Order{}}, false},
	} {
		r, n := newLone(t)
		r.node.Targets, n.view, n.runs = stalledTargets{n}, &c.next, bad
		synctest.Test(t, func(t *testing.T) {
			v, done := &verified.View{Superseded: make(chan struct{})}, make(chan error, 1)
			go func() {
				_, err := r.desired(t.Context(), v)
				done <- err
			}()
			close(v.Superseded)
			synctest.Wait()
			require.Equal(t, c.cancels, len(done) == 1, name)
		})
	}
}

// changingSwarm has one view after another. Only the first has a target, because the documents of the
// others never arrive.
type changingSwarm struct {
	*loneNode
	first  *verified.View
	now    atomic.Pointer[verified.View]
	target update.Wanted
}

func (s *changingSwarm) View() *verified.View { return s.now.Load() }

func (s *changingSwarm) Wanted(ctx context.Context, v *verified.View, name string) (update.Event, error) {
	if v != s.first {
		return stalledTargets{}.Wanted(ctx, v, name)
	}
	return s.target, nil
}

func TestAFirstInstallationWaitsOnceSettingsAreActive(t *testing.T) {
	release := manifest.Ref{Version: "1.0", Digest: manifest.Sum([]byte("1.0"))}
	for component, waits := range map[string]bool{fleetconfig.Component: true, "nav": false} {
		r, n := newLone(t)
		synctest.Test(t, func(t *testing.T) {
			s := &changingSwarm{loneNode: n, first: &verified.View{Order: &order.Order{}, Superseded: make(chan struct{})}}
			s.target = update.Wanted{Release: release, MayArm: true}
			s.now.Store(s.first)
			r.node.Swarm, r.node.Targets = s, s
			r.events, r.reconcileNow = make(chan update.Event, 2), nil
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- r.reconcile(ctx) }()
			require.False(t, (<-r.events).(update.Wanted).Unconfigured)

			s.now.Store(&verified.View{Order: &order.Order{Components: []order.Component{{Name: component, Active: release}}}})
			close(s.first.Superseded)
			synctest.Wait()
			require.Equal(t, waits, len(r.events) == 1 && (<-r.events).(update.Wanted).Unconfigured, component)
			cancel()
			require.NoError(t, <-done)
		})
	}
}
