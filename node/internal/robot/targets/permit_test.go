package targets

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

func TestCatchUpsStayWithOneVoterUntilItRefuses(t *testing.T) {
	n, v := newPermits(t), clustertest.FourVoters(0)
	n.Cluster.Keeper.SetView(*v)
	asks := func(response error) (voter member.Index) {
		require.Error(t, n.requestPlace(t.Context(), v, true, func(to order.Voter) error {
			voter = to.Member
			return response
		}))
		return voter
	}
	require.EqualValues(t, 1, asks(errSwitchRefused))
	for range maxQueuedRefusals {
		require.EqualValues(t, 2, asks(queuedError{errSwitchRefused}))
	}
	require.EqualValues(t, 3, asks(queuedError{errSwitchRefused}), "a voter that never wakes the robot is passed over")
}

func TestOnlyARollbackProceedsWithoutVoters(t *testing.T) {
	n, v := newPermits(t), clustertest.FourVoters(0)
	n.Cluster.Keeper.SetView(*v)
	n.Log = slog.New(slog.DiscardHandler)
	offline := func(order.Voter) error { return p2p.ErrUnreachable }
	require.ErrorIs(t, n.requestPlace(t.Context(), v, false, offline), nodeerr.ErrNoAck)
	require.NoError(t, n.requestPlace(t.Context(), v, true, offline))
}

func TestVoterRollsBackWithoutTheLockOnlyWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, v := newPermits(t), clustertest.FourVoters(2)
		n.Cluster.Keeper.SetView(*v)
		n.Log = slog.New(slog.DiscardHandler)
		attempts := func(response error) int {
			for i := 1; i <= 2*maxLockMisses; i++ {
				if n.acquireLockForRollback(t.Context(), v, func(order.Voter) error { return response }) == nil {
					return i
				}
			}
			return 0
		}
		require.Zero(t, attempts(errSwitchRefused), "another voter holds the lock")
		require.Equal(t, maxLockMisses, attempts(p2p.ErrUnreachable))
	})
}

// A voter needs a quorum of acknowledgements, whichever voters lie or are unreachable.
func TestVoterLockNeedsAQuorum(t *testing.T) {
	away, no := errors.New("out of reach"), fmt.Errorf("%w: another is first", errSwitchRefused)
	for _, c := range []struct {
		name    string
		answers [4]error
		asked   int
		ok      bool
	}{
		{"all say yes: three are enough", [4]error{}, 3, true},
		{"one is away", [4]error{away}, 4, true},
		{"one lies", [4]error{no}, 4, true},
		{"two refuse", [4]error{nil, no, no}, 3, false},
		{"two are away", [4]error{away, nil, away}, 3, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, v := newPermits(t), clustertest.FourVoters(2)
				n.Cluster.Keeper.SetView(*v)
				asked := 0
				err := n.acquireLock(context.Background(), v, func(to order.Voter) error {
					require.Equal(t, member.Index(1+asked), to.Member)
					asked++
					return c.answers[to.Member-1]
				})
				require.Equal(t, c.asked, asked)
				if c.ok {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, nodeerr.ErrNoAck)
					require.NotErrorIs(t, err, errBehind)
				}
			})
		})
	}
}

func TestMissingQuorumNamesUnreachableVoters(t *testing.T) {
	n, v := newPermits(t), clustertest.FourVoters(2)
	n.Cluster.Keeper.SetView(*v)
	err := n.acquireLock(t.Context(), v, func(to order.Voter) error {
		if to.Member == 1 {
			return nil
		}
		return fmt.Errorf("open stream: %w", p2p.ErrUnreachable)
	})
	require.ErrorIs(t, err, nodeerr.ErrNoAck)
	require.EqualError(t, denial(err), fmt.Sprintf("waiting for quorum: 3 of 4 voters needed (%s, %s unreachable)", v.NameOf(2), v.NameOf(3)))
}

func TestRefusalsOfVotersHaveCodes(t *testing.T) {
	for refusal, want := range map[string]component.Denial{
		"waiting: deciding robot r3 is updating":          {Cause: cause.Cause{Code: cause.AwaitsVoter, Detail: "waiting for voter r3 to finish updating"}, Turn: true},
		"2 robots are between two releases already; wait": {Cause: cause.Cause{Code: cause.AwaitsOtherRobots, Detail: "waiting: 2 other robots are already updating"}},
		"frozen: waiting: deciding robot r3 is updating":  {Cause: cause.Text("r1: refused: frozen: waiting: deciding robot r3 is updating")},
	} {
		n, v := newPermits(t), clustertest.FourVoters(0)
		n.Cluster.Keeper.SetView(*v)
		err := n.requestPlace(t.Context(), v, false, func(order.Voter) error { return refusalError(0, refusal) })
		require.Equal(t, &want, denial(err))
	}
	require.Equal(t, cause.AwaitsVoter, denial(refusalError(voter.LockHeld, "in other words")).Cause.Code)
	require.Equal(t, cause.AwaitsOtherRobots, denial(refusalError(voter.Queued, "in other words")).Cause.Code)
}

// An unreachable voter causes a delay, so the earlier acknowledgements are requested again.
func TestVoterLockRenewsStaleAcknowledgements(t *testing.T) {
	for _, parted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, v := newPermits(t), clustertest.FourVoters(2)
			n.Cluster.Keeper.SetView(*v)
			var asked []member.Index
			err := n.acquireLock(context.Background(), v, func(to order.Voter) error {
				asked = append(asked, to.Member)
				switch {
				case to.Member == 2:
					time.Sleep(n.Cluster.Timing.Call)
					return errors.New("out of reach")
				case parted && len(asked) > 4:
					return errors.New("out of reach by now")
				}
				return nil
			})
			require.Equal(t, []member.Index{1, 2, 3, 4, 1}, asked)
			require.Equal(t, parted, errors.Is(err, nodeerr.ErrNoAck))
		})
	}
}

// If a newer order arrives while the robot acquires the lock, it must retry with that order.
func TestVoterLockIsRetriedAfterANewerOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, v := newPermits(t), clustertest.FourVoters(2)
		n.Cluster.Keeper.SetView(*v)
		err := n.acquireLock(context.Background(), v, func(order.Voter) error {
			newer := *clustertest.FourVoters(2)
			newer.Order.Index = 9
			n.Cluster.Keeper.SetView(newer)
			return errors.New("knows a newer order")
		})
		require.ErrorIs(t, err, errBehind)
	})
}

func newPermits(t *testing.T) *Permits {
	return &Permits{Cluster: clustertest.State(t, &verified.View{})}
}

func TestInOpenBatch(t *testing.T) {
	v, fresh := clustertest.FourVoters(5), manifest.Ref{Digest: manifest.Sum([]byte("1.1"))}
	require.False(t, plans.InOpenBatch(v, fresh))
	v.Order.Rollout = &order.Rollout{Release: fresh, Open: member.Set{}.With(5)}
	require.True(t, plans.InOpenBatch(v, fresh))
	require.False(t, plans.InOpenBatch(v, manifest.Ref{}), "it goes back meanwhile")
}

func TestWhenARobotWaitsForItsGroup(t *testing.T) {
	group := member.Set{}.With(1).With(2)
	for name, c := range map[string]struct {
		change func(*Permits, *verified.View)
		waits  bool
	}{
		"in the group":     {func(*Permits, *verified.View) {}, true},
		"not in the group": {func(_ *Permits, v *verified.View) { v.Self = 0 }, false},
		"plan is missing":  {func(_ *Permits, v *verified.View) { v.Order.Rollout.Plan[0]++ }, false},
		"later batch":      {func(_ *Permits, v *verified.View) { v.Order.Rollout.Open = member.Set{}.With(0).With(2) }, false},
		"alone in a batch": {func(_ *Permits, v *verified.View) { v.Order.Rollout.Open = member.Set{}.With(1) }, false},
		"no order":         {func(_ *Permits, v *verified.View) { v.Order = nil }, false},
		"frozen":           {func(_ *Permits, v *verified.View) { v.Halted = true }, false},
		"conflict":         {func(_ *Permits, v *verified.View) { v.Alarm = "two states" }, false},
		"shutting down":    {func(pm *Permits, _ *verified.View) { pm.Cluster.Leaving.Store(true) }, false},
	} {
		pm, v := newPermits(t), clustertest.View(7, clustertest.InStage(order.Running, order.Canary, "", 0, 1, 2))
		r, p := v.Order.Rollout, &rollout.Plan{}
		v.Self, p.Choice.Together, pm.Plans = 1, group, &plans.Tracker{Cluster: pm.Cluster}
		pm.Plans.Cache.Put(r.Plan, p)
		c.change(pm, v)
		require.Equal(t, c.waits, pm.switchesTogether(v, r.Release), name)
	}
}
