package updates

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/model"
)

// inTouch is the probe of an agent on trial: one that has not heard from the swarm could not be replaced again. Who is
// out of reach has until the trial's deadline.
type inTouch struct {
	host      *Host
	component string
	was       atomic.Bool
}

func (ho *Host) AgentWatch(component string) install.Watch {
	return install.Watch{Name: "of the swarm", Prober: &inTouch{host: ho, component: component}, Timeout: time.Minute, StartAfter: math.MaxInt64}
}

func (p *inTouch) Probe(ctx context.Context) error {
	if r, err := p.host.Programs.Find(p.component); err != nil || p.was.Load() || r.Status().Phase != member.Trial {
		return err
	}
	v := p.host.Cluster.ReadyView()
	if v == nil {
		return model.ErrNotReady
	}
	err := errors.New("no member is within reach")
	if peers := p.host.Cluster.Reachable(v); len(peers) > 0 {
		err = p.host.Syncer.Pull(ctx, peers[rand.IntN(len(peers))], "")
	} else if len(v.Roster.Robots()) == 1 { // and the laptop may leave
		err = nil
	}
	p.was.Store(err == nil)
	return err
}
