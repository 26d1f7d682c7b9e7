package verified

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/join"
)

func appRelease(counter uint64) manifest.Ref {
	version := fmt.Sprint("1.", counter)
	return manifest.Ref{Version: version, Counter: counter, Digest: manifest.Sum([]byte(version))}
}

// activates returns an order in which release 1.2 is active after the given number of rollouts.
func (l *laptop) activates(rollouts uint64) *join.MetaReply {
	return l.ordered(func(o *order.Order) {
		o.Components, o.Quarantine, o.Rollouts = []order.Component{{Name: "app", Active: appRelease(2), Previous: appRelease(1)}}, nil, rollouts
		o.Trust = l.View().Trust.Ref()
	})
}

func (l *laptop) receives(w rollout.Withdrawal, by ed25519.PrivateKey) error {
	w.Format, w.Swarm, w.Component = rollout.WithdrawalFormat, "orchard-3", "app"
	defer l.publish()
	return l.acceptRollbacks([][]byte{w.Seal().Sign(by).Encode()})
}

func (l *laptop) active() string { return l.View().Order.Component("app").Active.Version }

var secondWithdrawn = rollout.Withdrawal{Releases: []manifest.Ref{appRelease(2)}, To: appRelease(1), Rollouts: 1}

func TestWithdrawalLastsUntilItIsRecorded(t *testing.T) {
	l := newLaptop(t)
	l.hears(l.activates(1))
	certified := l.View().Order.Digest()
	require.Error(t, l.receives(secondWithdrawn, makeKey(t)))
	require.Equal(t, "1.2", l.active())
	require.NoError(t, l.receives(secondWithdrawn, l.key))
	require.Equal(t, "1.1", l.active())
	require.Equal(t, certified, l.View().Certified().Digest())

	l.hears(l.activates(2))
	l.open(l.dir)
	require.Equal(t, "1.1", l.active(), "after a restart, and a later order that does not record it")

	l.hears(l.ordered(func(o *order.Order) {
		o.Components, o.Quarantine, o.Rollouts = []order.Component{{Name: "app", Active: appRelease(1)}}, []manifest.Digest{appRelease(2).Digest}, 2
	}))
	require.NoError(t, l.receives(secondWithdrawn, l.key))
	require.Zero(t, l.View().SignedRollbacks.Digest)
	require.NoFileExists(t, l.dir.Path("withdrawals"))
}

func TestReinstatementCancelsOnlyEarlierWithdrawals(t *testing.T) {
	l := newLaptop(t)
	l.hears(l.activates(2))
	require.NoError(t, l.receives(secondWithdrawn, l.key))
	require.NoError(t, l.receives(rollout.Withdrawal{Releases: secondWithdrawn.Releases, Rollouts: 2, Reinstate: true}, l.key))
	require.Equal(t, "1.2", l.active())
	require.NoError(t, l.receives(secondWithdrawn, l.key))
	require.Equal(t, "1.2", l.active(), "a replay")
	again := secondWithdrawn
	again.Rollouts = 2
	require.NoError(t, l.receives(again, l.key))
	require.Equal(t, "1.1", l.active())
}

func TestWithdrawalOfARemovedKeyStopsCounting(t *testing.T) {
	x := newTheft(t)
	w := secondWithdrawn
	w.Rollouts = 1 << 40
	require.NoError(t, x.receives(w, x.thief))
	require.Len(t, x.View().SignedRollbacks.Pending, 1)
	x.hears(x.without)
	require.Error(t, x.receives(w, x.thief))
	require.Empty(t, x.View().SignedRollbacks.Pending)
}

func TestWithdrawalsAreBounded(t *testing.T) {
	l := newLaptop(t)
	require.NoError(t, l.receives(rollout.Withdrawal{Releases: []manifest.Ref{appRelease(99)}, Rollouts: 9, Reinstate: true}, l.key))
	for i := range uint64(maxSignedRollbacks) {
		require.NoError(t, l.receives(rollout.Withdrawal{Releases: []manifest.Ref{appRelease(1 + i)}, Rollouts: 9}, l.key))
	}
	require.ErrorContains(t, l.receives(rollout.Withdrawal{Releases: []manifest.Ref{appRelease(98)}, Rollouts: 9}, l.key), "must first record")
	require.Len(t, l.View().SignedRollbacks.Pending, maxSignedRollbacks)
}

func TestOutdatedRollbackIsReportedUntilTheActiveReleaseChanges(t *testing.T) {
	for name, c := range map[string]order.Component{
		"a newer release is active":         {Name: "app", Active: appRelease(3), Previous: appRelease(2)},
		"two newer releases were shipped":   {Name: "app", Active: appRelease(4), Previous: appRelease(3)},
		"the newer release was rolled back": {Name: "app", Active: appRelease(2)},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLaptop(t)
			require.NoError(t, l.pulls(l.activates(1)))
			require.NoError(t, l.receives(secondWithdrawn, l.key))
			decide := func(c order.Component, rollouts uint64) {
				require.NoError(t, l.pulls(l.ordered(func(o *order.Order) {
					o.Components, o.Quarantine, o.Rollouts = []order.Component{c}, nil, rollouts
				})))
			}
			decide(c, 3)
			l.open(l.dir)
			require.Equal(t, c.Active.Version, l.active())
			require.Len(t, l.View().Split.Discarded, 1)
			require.Equal(t, OutdatedRollback, l.View().Split.Discarded[0].Kind)
			decide(order.Component{Name: "app", Active: appRelease(5), Previous: c.Active}, 4)
			require.Empty(t, l.View().Split.Discarded)
		})
	}
}

// After a restart with the previous order, the robot would otherwise return to the release.
func TestWithdrawalIsKeptUntilTheOrderThatRecordsItIsStored(t *testing.T) {
	l := newLaptop(t)
	l.hears(l.activates(1))
	require.NoError(t, l.receives(secondWithdrawn, l.key))
	path := l.dir.Path("orders")
	require.NoError(t, errors.Join(os.Remove(path), os.Mkdir(path, 0o700)))
	require.Error(t, l.pulls(l.ordered(func(o *order.Order) {
		o.Components, o.Quarantine, o.Rollouts = []order.Component{{Name: "app", Active: appRelease(1)}}, []manifest.Digest{appRelease(2).Digest}, 1
	})))
	require.FileExists(t, l.dir.Path("withdrawals"))
	require.NoError(t, os.Remove(path))
	require.NoError(t, l.pulls(&join.MetaReply{}))
	require.NoFileExists(t, l.dir.Path("withdrawals"))
}
