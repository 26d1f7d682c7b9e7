package remote

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

func TestOnlyAPersonWithTheRolePlanMaySendCommands(t *testing.T) {
	add := func(role *envelope.Keys) { role.Keys = append(role.Keys, envelope.KeyOf(spare)) }
	for name, c := range map[string]struct {
		grant   func(*order.Roles)
		refusal string
	}{
		"an operator who may not freeze": {func(r *order.Roles) { add(&r.Plan); add(&r.Roster) }, ""},
		"a person who may only freeze":   {func(r *order.Roles) { add(&r.Estop) }, "not signed by an operator key"},
		"a CI job":                       {func(r *order.Roles) { add(&r.Plan) }, "signed by a CI job"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRobot(t, "app")
			v := *r.Cluster.View()
			change := trust.Change{Keyring: v.Trust.Keyring()}
			c.grant(&change.Roles)
			b, err := trust.Draft(v.Trust.Bundle(), change, time.Now())
			require.NoError(t, err)
			b, err = trust.CoSign(b, trust.Signers{Owner: []ed25519.PrivateKey{ownerKey}, Operator: []ed25519.PrivateKey{operatorKey}}, time.Now())
			require.NoError(t, err)
			v.Trust, err = trust.Open(v.Trust.Root(), b, nil, time.Time{})
			require.NoError(t, err)
			r.Cluster.Keeper.SetView(v)

			a := r.attempt()
			a.signer = spare
			refusal := r.send(a).Refusal
			require.Contains(t, refusal, c.refusal)
			require.Equal(t, c.refusal == "", len(r.queue) == 1, refusal)
		})
	}
}

func TestOnlyAPersonsNodeGetsATicket(t *testing.T) {
	r := newRobot(t, "app")
	r.Cluster = clustertest.Mixed(t)
	clustertest.RequireOnly(t, func(peer envelope.Key) bool {
		a, err := r.handle(t.Context(), peer, &request{Step: stepTicket})
		require.NoError(t, err)
		return a.Ticket != ""
	}, clustertest.Person)
}

func TestCommandsGoOnlyFromAnOperatorToARobot(t *testing.T) {
	r := newRobot(t, "app")
	rc := &rpc.Client{Cluster: r.Cluster}
	rc.Register(r.Protocols()...)
	ticket := func(id member.ID) error {
		_, err := (&Client{Cluster: r.Cluster, RPC: rc}).Ticket(t.Context(), id, "app")
		return err
	}
	require.ErrorIs(t, ticket("r08"), nodeerr.ErrNotOperator)
	require.ErrorIs(t, ticket("r07"), nodeerr.ErrNotOperator, "not even for its own program")
	r.Cluster.PrivateKey = laptop
	require.ErrorIs(t, ticket("r09"), nodeerr.ErrNoMember)
	require.ErrorContains(t, ticket("bob"), "runs no program")
}
