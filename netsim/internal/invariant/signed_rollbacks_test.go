package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
)

func TestRobotReturnsOnlyToAReleaseWhoseRollbackWasDiscarded(t *testing.T) {
	release := func(n byte) manifest.Ref { return manifest.Ref{Counter: uint64(n), Digest: manifest.Digest{n}} }
	active := func(n byte, rollouts uint64) *order.Order {
		return &order.Order{Rollouts: rollouts, Components: []order.Component{{Name: "app", Active: release(n)}}}
	}
	signer, other := envelope.Key{1}, envelope.Key{2}
	for name, c := range map[string]struct {
		trusted     envelope.Key
		outlastsKey bool
		earlier     *order.Order
		violates    bool
	}{
		"in force":                       {trusted: signer, earlier: active(2, 5), violates: true},
		"a known newer release":          {trusted: signer, earlier: active(3, 4), violates: true},
		"an unknown newer release":       {trusted: signer, earlier: active(3, 5)},
		"key removed without knowledge":  {trusted: other, earlier: active(2, 4)},
		"key removed with the knowledge": {trusted: other, outlastsKey: true, earlier: active(2, 4), violates: true},
	} {
		robot, w := &Machine{}, &rollout.Withdrawal{Component: "app", Releases: []manifest.Ref{release(2)}, To: release(1), Rollouts: 4}
		ws := rollbacks{signed: []*signedRollback{{w, signer, c.outlastsKey}}, followed: map[*Machine][]manifest.Digest{robot: {release(2).Digest}}}
		s := &switching{component: "app", from: release(1), to: release(2), order: active(2, 5)}
		require.Equal(t, c.violates, ws.check(robot, s, []envelope.Key{c.trusted}, []*order.Order{c.earlier}) != "", name)
	}
}
