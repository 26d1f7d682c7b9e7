package diagnostics

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/metrics/measure"
	"github.com/starling-swarm/starling/node/internal/model"
)

// FactsSchema is the schema of Facts.
const FactsSchema = "starling.facts/v1"

// Facts holds the system information that each robot reports. See MetricsView.
type Facts struct {
	Schema string                          `json:"schema"`
	Robots map[member.ID]map[string]string `json:"robots"`
}

// Facts requests the system information of all online robots. It omits robots that do not respond
// within a few seconds, do not support the request, or have no facts.
func (ip *Inspector) Facts(ctx context.Context) (*Facts, error) {
	v := ip.Cluster.ReadyView()
	if v == nil {
		return nil, model.ErrNotReady
	}
	out := &Facts{Schema: FactsSchema, Robots: map[member.ID]map[string]string{}}
	if v.Roster == nil {
		return out, nil
	}
	var mu sync.Mutex // guards out
	err := ip.surveyRobots(ctx, v, v.Roster.Robots(), func(ctx context.Context, m *member.Member) {
		r, err := ip.Metrics.requestMetrics(ctx, m.Key, measure.Facts)
		if err != nil {
			ip.Log.Debug("cannot fetch a member's system information", "member", m.ID, "err", err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if len(r.Facts) > 0 {
			out.Robots[m.ID] = r.Facts
		}
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}
