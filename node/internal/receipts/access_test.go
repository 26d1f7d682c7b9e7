package receipts

import (
	"bytes"
	"testing"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/model"
)

func TestOnlyPersonsReadTheTextOfWarnings(t *testing.T) {
	x := &Exchange{Cluster: clustertest.Mixed(t), OwnWarnings: func() []model.Warning { return []model.Warning{{Code: "the-code", Text: "the text"}} }}
	reads := func(part string) func(envelope.Key) bool {
		return func(peer envelope.Key) bool {
			data, err := x.handleWarnings(t.Context(), peer, nil)
			return err == nil && bytes.Contains(data, []byte(part))
		}
	}
	clustertest.RequireOnly(t, reads("the-code"), clustertest.Person, clustertest.Job, clustertest.Base)
	clustertest.RequireOnly(t, reads("the text"), clustertest.Person)
}
