package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// explainEvery is the base interval at which an operator's node explains each robot.
const explainEvery = 15 * time.Second

// A premise identifies the documents from which a node derives what a robot should run.
type premise struct {
	order  manifest.Digest
	roster order.RosterRef
	trust  order.TrustRef
	halted bool
}

func premiseOf(v *node.View) premise {
	return premise{v.Effective().Digest(), v.RosterRef, v.Trust.Ref(), v.Halted}
}

// A promise is an explanation that a robot keeps its release.
type promise struct {
	premise
	keeps manifest.Digest
	text  string
}

// brokenBy reports whether a switch from a release contradicts p, because nothing has changed since p.
func (p promise) brokenBy(now premise, from manifest.Digest) bool {
	return p.text != "" && p.premise == now && p.keeps == from
}

// checkExplanations records which robots an operator's node expects to keep their releases, and checks that
// those that it describes as updating make progress. An explanation names only the most urgent component,
// so only robots with one are checked.
func (c *Checker) checkExplanations(now time.Duration, within limits) (list []finding) {
	i := slices.IndexFunc(c.live.core, func(m *Machine) bool {
		v := m.View()
		return v != nil && v.Order != nil && v.Me() != nil && v.Me().Role == member.Operator
	})
	if i < 0 || now%c.samplingInterval(explainEvery) >= StepInterval {
		return nil
	}
	operator := c.live.core[i]
	n, at := operator.Node(), premiseOf(operator.View())
	busy := slices.ContainsFunc(c.robots(), func(m *Machine) bool { // robots take turns
		return slices.ContainsFunc(m.Payloads, func(p *Payload) bool { return p.State().OutOfService })
	})
	for _, w := range n.Nodes().Nodes {
		j := slices.IndexFunc(c.live.core, func(m *Machine) bool { v := m.View(); return v != nil && v.ID == w.ID })
		if j < 0 || len(c.live.core[j].Payloads) != 1 || len(w.Reports) != 1 {
			continue
		}
		robot, report := c.live.core[j], &w.Reports[0]
		x, err := n.Explain(string(w.ID))
		if err != nil {
			list = append(list, newFinding("explain-is-true", "%s cannot explain %s: %v", operator.Name, w.ID, err))
			continue
		}
		p := promise{premise: at, keeps: report.Running.Ref().Digest}
		if x.Code == "stays" || x.Code == "pinned" {
			p.text = fmt.Sprintf("%s has explained: %s", operator.Name, x.Text)
		}
		c.mu.Lock()
		c.promises[robot] = p
		c.mu.Unlock()
		c.reachIf(p.text != "", "explain-is-true")
		stuck, limit := x.Code == "moving" && report.PhaseValue() != member.Staging && !busy, agreementRounds*within.order
		if c.overdue("explain-is-true", robot.Name, !stuck, now, max(c.live.since, c.live.moved), limit) {
			list = append(list, newFinding("explain-is-true", "nothing has happened for %s, although %s explains: %s", limit, operator.Name, x.Text))
		}
	}
	return list
}
