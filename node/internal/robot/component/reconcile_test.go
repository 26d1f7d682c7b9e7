package component

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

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
