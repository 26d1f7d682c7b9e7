package enrol

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/join"
)

func TestRetryDelayGrowsWithTheOutage(t *testing.T) {
	for outage, want := range map[time.Duration]time.Duration{0: 2 * time.Second, time.Minute: 6 * time.Second, 24 * time.Hour: 30 * time.Second} {
		require.Equal(t, want, retryDelay(cluster.Profiles["lan"], outage), outage)
	}
}

// Any peer may open the protocol, because a joining robot knows no members yet.
func TestOnlyTheInvitingOperatorMayTriggerAJoin(t *testing.T) {
	triggers := func(invite *join.Invite) func(envelope.Key) bool {
		return func(peer envelope.Key) bool {
			p, requests := JoinNow(invite)
			_, err := p.Handler(t.Context(), peer, nil)
			require.Equal(t, len(requests) == 0, errors.Is(err, nodeerr.ErrStranger))
			return len(requests) > 0
		}
	}
	clustertest.RequireOnly(t, triggers(&join.Invite{Operator: clustertest.Person}), clustertest.Person)
	clustertest.RequireOnly(t, triggers(nil))
}

// A member without a freeze state file would count as frozen.
func TestMembershipIsRecordedAfterTheOtherFiles(t *testing.T) {
	for name, damage := range map[string]func(statedir.Dir) error{
		"freeze state":   func(d statedir.Dir) error { return os.Remove(string(d)) },
		"requested name": func(d statedir.Dir) error { return os.MkdirAll(d.Path(overruledFile)+"/file", 0o700) },
	} {
		jn := &Joiner{Cluster: cluster.New(statedir.Dir(t.TempDir()), "", cluster.Timing{}), Name: "r1", Log: clustertest.Log}
		require.NoError(t, damage(jn.Cluster.Dir))
		require.Error(t, jn.saveMembership(&join.Invite{Swarm: "orchard"}, &join.Reply{ID: "r1"}, "laptop:7947"), name)
		require.Empty(t, jn.Cluster.ID(), name)
	}
}

// requestCounter is a rate limiter that counts requests, and fails them before they are sent.
type requestCounter int

func (n *requestCounter) Wait(context.Context, pace.Class, int) error {
	*n++
	return errors.New("not sent")
}

func TestRenameIsRequestedOnlyFromCurrentOperators(t *testing.T) {
	var requests requestCounter
	c := clustertest.Mixed(t)
	jn := &Joiner{Cluster: c, RPC: &rpc.Client{Cluster: c, Limiter: &requests}, Name: "r1"}
	_, err := jn.requestRename(t.Context(), c.View())
	require.Error(t, err)
	require.EqualValues(t, 2, requests, "the person and the job")
}
