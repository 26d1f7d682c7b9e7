package targets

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

// AgentWatch returns the health check for a new version of Starling itself. During its trial, the
// new version must show that it can reach the swarm.
func (ho *Host) AgentWatch(component string) install.Watch {
	return install.Watch{Name: "swarm connection", Prober: &swarmProbe{host: ho, component: component}, Timeout: time.Minute, StartAfter: math.MaxInt64}
}

// A swarmProbe is the health check of an agent on trial. It requires contact with the swarm,
// because an agent that cannot reach the swarm could never be updated again. A robot that is out of
// range has until the trial's deadline.
type swarmProbe struct {
	host      *Host
	component string
	succeeded atomic.Bool
}

func (p *swarmProbe) Probe(ctx context.Context) error {
	if r, err := p.host.Programs.Find(p.component); err != nil || p.succeeded.Load() || r.Status().Phase != member.Trial {
		return err
	}
	v := p.host.Cluster.ReadyView()
	if v == nil {
		return model.ErrNotReady
	}
	err := errors.New("no other member is reachable")
	if peers := p.host.Cluster.Reachable(v); len(peers) > 0 {
		err = p.host.Syncer.Pull(ctx, peers[rand.IntN(len(peers))], "")
	} else if len(v.Roster.Robots()) == 1 { // the only robot has no peers while the laptop is offline
		err = nil
	}
	p.succeeded.Store(err == nil)
	return err
}
