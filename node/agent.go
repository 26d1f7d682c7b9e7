package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/agent"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// Supervise lets the program that embeds a node be a component of that node, as starlingd is: the Installer is for the
// Component of that name, and dir is Config.Dir. Call it first in main. In the program that was installed it becomes
// the file run of the release whose turn it is, with the same arguments, and then does not return. A release that ends
// at three starts is passed over, and goes back.
//
// restart is called for a switch, and must not wait: have Run end, without Leave, and exit. Something must start the
// installed program again whenever it ends or hangs, such as systemd with Restart=always and WatchdogSec. log may be nil.
func Supervise(dir, component string, restart func(), log *slog.Logger) (Installer, error) {
	component = cmp.Or(component, manifest.DefaultComponent)
	if dir == "" || restart == nil || !manifest.ValidName(component) {
		return nil, fmt.Errorf("%w: Supervise needs a directory, a good name and a way to restart", ErrConfig)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	d, err := agent.Supervise(statedir.Dir(dir), component, restart, cmp.Or(log, slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	return d, nil
}

// A starlingd that updates itself has one component more than its robot's software: see package agent. Until the swarm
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
	n         *Node
	component string
	was       atomic.Bool
}

func (n *Node) agentWatch(component string) install.Watch {
	return install.Watch{Name: "of the swarm", Prober: &inTouch{n: n, component: component}, Timeout: time.Minute, StartAfter: math.MaxInt64}
}

func (p *inTouch) Probe(ctx context.Context) error {
	if r, err := p.n.component(p.component); err != nil || p.was.Load() || r.Status().Phase != member.Trial {
		return err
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
