package node

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/update"
)

// A node that updates itself has one component more than its robot's software: see package agent. Until the swarm
// has a release for it nobody hears of it, and commands for "the only component" never mean it.

// runners are the components, and the agent.
func (n *Node) runners() []*component.Runner {
	if n.agent == nil {
		return n.components
	}
	return append(slices.Clip(n.components), n.agent)
}

// shown are those of them that people and the swarm hear of.
func (n *Node) shown() []*component.Runner {
	if n.agent == nil || n.agent.Status().Committed != update.Packaged {
		return n.runners()
	}
	if v := n.seen(); v != nil && v.Order != nil {
		if r := v.Order.Rollout; v.Order.Component(manifest.AgentComponent) != nil || r != nil && r.Component == manifest.AgentComponent {
			return n.runners()
		}
	}
	return n.components
}

// inTouch is the probe of an agent on trial: one that has not heard from the swarm could not be replaced again. Who is
// out of reach has until the trial's deadline.
type inTouch struct {
	n   *Node
	was atomic.Bool
}

func (n *Node) agentWatch() install.Watch {
	return install.Watch{Name: "swarm", Prober: &inTouch{n: n}, Timeout: time.Minute, StartAfter: math.MaxInt64}
}

func (p *inTouch) Probe(ctx context.Context) error {
	if p.was.Load() || p.n.agent.Status().Phase != member.Trial {
		return nil
	}
	v := p.n.view()
	if v == nil {
		return ErrNotReady
	}
	err := errors.New("no member is within reach")
	if peers := p.n.within(v); len(peers) > 0 {
		err = p.n.pull(ctx, peers[rand.IntN(len(peers))], "")
	} else if len(v.Roster.Robots()) == 1 { // and the laptop may leave
		err = nil
	}
	p.was.Store(err == nil)
	return err
}
