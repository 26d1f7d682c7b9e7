package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestRolesOfPeers(t *testing.T) {
	c := clustertest.Mixed(t)
	clustertest.RequireOnly(t, c.IsMember, clustertest.Person, clustertest.Job, clustertest.Base, clustertest.Robot)
	clustertest.RequireOnly(t, c.IsOperator, clustertest.Person, clustertest.Job)
	clustertest.RequireOnly(t, c.IsPerson, clustertest.Person)
	clustertest.RequireOnly(t, func(k envelope.Key) bool { return cluster.IsJob(c.View().Member(k)) }, clustertest.Job)
	clustertest.RequireOnly(t, func(k envelope.Key) bool { return cluster.IsSpare(c.View().Member(k)) }, clustertest.Job)

	clustertest.RequireOnly(t, clustertest.State(t, c.View()).IsMember) // the metadata is not loaded yet
}

func TestOnlyAnOperatorsNodeWithTheLabelIsAJob(t *testing.T) {
	require.False(t, cluster.IsJob(&member.Member{Role: member.Robot, Labels: map[string]string{cluster.SpareLabel: cluster.SpareCI}}))
	require.False(t, cluster.IsJob(&member.Member{Role: member.Operator, Labels: map[string]string{cluster.SpareLabel: "yes"}}))
}

func TestWhichMembersMayVote(t *testing.T) {
	require.True(t, cluster.MayVote(&member.Member{Role: member.Robot}))
	require.True(t, cluster.MayVote(&member.Member{Role: member.Base}))
	for _, m := range []member.Member{{Role: member.Operator}, {NoVote: true}, {Revoked: true}} {
		require.False(t, cluster.MayVote(&m), "%+v", m)
	}
}
