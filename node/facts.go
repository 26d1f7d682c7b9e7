package node

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/measure"
)

// FactsSchema is that of Facts.
const FactsSchema = "starling.facts/v1"

// Facts are what robots say of their systems: see MetricsView.
type Facts struct {
	Schema string                          `json:"schema"`
	Robots map[member.ID]map[string]string `json:"robots"`
}

// Facts asks all robots that are there. Who does not answer within a few seconds, runs a build that does not
// know the question, or has no facts, is left out.
func (n *Node) Facts(ctx context.Context) (*Facts, error) {
	v := n.view()
	if v == nil {
		return nil, ErrNotReady
	}
	out := &Facts{Schema: FactsSchema, Robots: map[member.ID]map[string]string{}}
	if v.Roster == nil {
		return out, nil
	}
	within, cancel := context.WithTimeout(ctx, roomTime)
	defer cancel()
	robots, there := v.Roster.Robots(), n.heardOf()
	answers := make([]map[string]string, len(robots))
	var g errgroup.Group
	g.SetLimit(maxPushes)
	for i, m := range robots {
		if m.Index != v.Self && there[m.Index].State != gossip.Alive {
			continue
		}
		g.Go(func() error {
			if r, err := n.askMetrics(within, m.Key, measure.Facts); err != nil {
				n.log.Debug("facts not known", "member", m.ID, "err", err)
			} else {
				answers[i] = r.Facts
			}
			return nil
		})
	}
	if err := errors.Join(g.Wait(), ctx.Err()); err != nil {
		return nil, err
	}
	for i, facts := range answers {
		if len(facts) > 0 {
			out.Robots[robots[i].ID] = facts
		}
	}
	return out, nil
}
