package targets

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install/installtest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

func TestARetrySelectsItsComponentByName(t *testing.T) {
	x := newDriverRig(t)
	c := x.Cluster
	x.v.Roster.Members[1].Key = c.Key()
	c.MarkReady()
	rt := &Retrier{RPC: &rpc.Client{Cluster: c}, Host: &Host{Cluster: c, Programs: x.Programs, Driver: x.Driver, Plans: &plans.Tracker{Cluster: c}}}
	for _, name := range []string{"", "app"} {
		s, err := rt.Retry(t.Context(), "r01", name)
		require.NoError(t, err)
		require.Len(t, s.Components, 1)
		require.Equal(t, "app", s.Components[0].Component)
		require.False(t, s.Components[0].Accepted, "nothing has failed")
	}
	_, err := rt.Retry(t.Context(), "r01", "maps")
	require.ErrorContains(t, err, "no component maps")
}

func TestALostResponseToARetryIsAnError(t *testing.T) {
	for lostTicket, want := range map[string]string{"": "r01", "ticket": "may have received the request"} {
		c := clustertest.Mixed(t)
		rt := &Retrier{RPC: &rpc.Client{Cluster: c, Log: clustertest.Log}}
		rt.RPC.Register(retryProtocol.Serve(func(_ context.Context, _ envelope.Key, q *retryRequest) (*retryResponse, error) {
			if q.Ticket == lostTicket {
				return nil, p2p.ErrUnreachable
			}
			return &retryResponse{Format: retryFormat, Ticket: "ticket", Components: []model.RetryComponent{{State: model.RetryFailed}}}, nil
		}))
		_, err := rt.requestRemote(t.Context(), &member.Member{ID: "r01", Key: c.Key()}, "app", true)
		require.ErrorIs(t, err, nodeerr.ErrNoAnswer)
		require.ErrorContains(t, err, want)
	}
}

// statusAfterFailure returns the status of a component that has rolled back from failed to committed.
func statusAfterFailure(t *testing.T, committed, failed manifest.Ref) component.Snapshot {
	rec := update.Baseline("app", update.A, update.SlotRecord{Release: committed})
	rec.Phase, rec.Result, rec.Target, rec.Failed = member.Reverted, member.Failed, failed, []update.Failure{{Release: failed.Digest}}
	return statusOf(t, rec)
}

func statusOf(t *testing.T, rec update.Record) component.Snapshot {
	docs := verified.NewDocuments(t.TempDir())
	env := component.Env{Dir: t.TempDir(), Cache: inventory.New(t.TempDir(), docs, 0, nil, clustertest.Log), Log: clustertest.Log}
	require.NoError(t, os.WriteFile(filepath.Join(env.Dir, "record"), rec.Encode(), 0o600))
	r, err := component.New(component.Config{Name: "app", Installer: installtest.New(t.TempDir(), nil)}, env, component.Node{})
	require.NoError(t, err)
	return r.Status()
}

func TestOnlyTheTargetReleaseCanBeRetried(t *testing.T) {
	committed, failed := clustertest.Ref("1.0.0", 1), clustertest.Ref("1.1.0", 2)
	s := statusAfterFailure(t, committed, failed)
	wanted := func(k update.Kind) update.Event {
		return update.Wanted{Release: failed, Kind: k, Variant: &manifest.Variant{}, MayArm: true}
	}
	for name, c := range map[string]struct {
		change  func(*retryQuery)
		refusal string
	}{
		"active":     {func(q *retryQuery) { q.v.Order.Components[0].Active, q.target.Event = failed, wanted(update.CatchUp) }, ""},
		"not active": {func(q *retryQuery) { q.target.Rule = assign.Stays }, "only the robot's target release"},
		"blocked":    {func(q *retryQuery) { q.v.Order.Quarantine = []manifest.Digest{failed.Digest} }, "is blocked"},
		"in rollout": {func(q *retryQuery) { q.rollout, q.target.Event = 4, wanted(update.Rollout) }, "counts toward its failure limit"},
		"frozen":     {func(q *retryQuery) { q.frozen, q.target.Event = true, wanted(update.CatchUp) }, "frozen"},
		"no order":   {func(q *retryQuery) { q.v.Order = nil }, "not been bootstrapped"},
	} {
		q := retryQuery{v: clustertest.View(7, nil), s: &s}
		c.change(&q)
		got := q.state()
		require.Contains(t, got.Reason, c.refusal, name)
		require.Equal(t, c.refusal == "", got.State == model.RetryFailed, name)
		require.Equal(t, c.refusal != "", got.State == model.RetryRefused, name)
	}
}

func TestARetryOfASelectedReleaseEndsAsCurrent(t *testing.T) {
	selected := clustertest.Ref("1.2.0", 3)
	s := statusAfterFailure(t, selected, selected)
	q := retryQuery{v: clustertest.View(7, nil), s: &s, target: assign.Assignment{Rule: assign.Stays}}
	got := q.state()
	require.Equal(t, []any{model.RetryCurrent, "1.2.0"}, []any{got.State, got.Release})
}

func TestAPinOutlastsOnlyAManualRollback(t *testing.T) {
	x, old := newDriverRig(t), clustertest.Ref("1.0", 1)
	me := &x.v.Roster.Members[1]
	x.v.Key, me.Labels = me.Key, map[string]string{member.PinLabel("app"): x.release.Version}
	require.Nil(t, standingOf(x.v, new(statusAfterFailure(t, old, x.release))).Pin)

	rec := update.Baseline("app", update.A, update.SlotRecord{Release: x.release})
	rec.Slots[update.B] = update.SlotRecord{Release: old, State: update.Whole, Good: true}
	u := update.New(rec, update.Config{})
	u.Step(time.Time{}, update.Back{ByHand: true})
	s := statusOf(t, u.Record())
	require.Equal(t, old, s.Committed)
	require.NotNil(t, standingOf(x.v, &s).Pin)
}
