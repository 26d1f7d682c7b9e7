package voter

import (
	"testing"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

// newVoter returns a Voter without a network.
func newVoter(t *testing.T) *Voter {
	c := clustertest.State(t, &verified.View{})
	return New(Config{
		Cluster: c, Documents: &wantRecorder{}, Plans: &plans.Tracker{Cluster: c}, Health: reports.NewTable(),
		History: clustertest.History(t), Log: clustertest.Log,
	})
}

// A wantRecorder records the documents that a voter requests in the background.
type wantRecorder struct {
	Documents
	wants []wanted
}

type wanted struct {
	kind   join.DocumentKind
	digest manifest.Digest
}

func (r *wantRecorder) Want(k join.DocumentKind, d manifest.Digest) bool {
	r.wants = append(r.wants, wanted{k, d})
	return true
}

// take returns the requests since the last call.
func (r *wantRecorder) take() (out []wanted) {
	out, r.wants = r.wants, nil
	return out
}
