// Package diagnostics serves the queries with which people inspect a swarm, and sends them to other
// members. Metrics covers measurements, Inspector the state of a member, Rollouts the voters' details
// of a rollout, and Records logs, audit records and evidence.
package diagnostics

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/metrics/measure"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
	"github.com/starling-swarm/starling/node/model"
)

// An Inspector queries the state of members: links, programs, system facts and disk space.
type Inspector struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Documents *documents.Fetcher
	Programs  *programs.Set
	Transfer  *transfer.Service
	Metrics   *Metrics
	// Probe sends a member the cheapest request that every build responds to.
	Probe func(context.Context, envelope.Key) (electorate.Response, error)
	// CanAdd reports whether a release may add a component to this robot.
	CanAdd func(component string) bool
	// ReserveBytes is the disk space that images may not use.
	ReserveBytes int64
	Log          *slog.Logger
}

// Protocols lists the protocols that the Inspector serves.
func (ip *Inspector) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: selfreport.Protocol, MaxRequest: selfreport.MaxRequestBytes, Handler: ip.RPC.Inspections.Serialize(ip.handleDetails)},
		{Name: selfreport.LinksProtocol, MaxRequest: selfreport.MaxRequestBytes, Handler: ip.RPC.Inspections.Serialize(ip.handleLinks)},
		diskSpaceProtocol.Serve(ip.handleDiskSpace),
	}
}

// Facts requests the system information of all online robots. It omits robots that do not respond
// within a few seconds, do not support the request, or have no facts.
func (ip *Inspector) Facts(ctx context.Context) (*model.Facts, error) {
	v := ip.Cluster.ReadyView()
	if v == nil {
		return nil, nodeerr.ErrNotReady
	}
	out := &model.Facts{Schema: model.FactsSchema, Robots: map[member.ID]map[string]string{}}
	if v.Roster == nil {
		return out, nil
	}
	reports, err := surveyRobots(ctx, ip, v, v.Roster.Robots(), "system information", func(ctx context.Context, m *member.Member) (*measure.Report, error) {
		return ip.Metrics.requestMetrics(ctx, m.Key, measure.Facts)
	})
	if err != nil {
		return nil, err
	}
	for id, r := range reports {
		if len(r.Facts) > 0 {
			out.Robots[id] = r.Facts
		}
	}
	return out, nil
}

const (
	// surveyTimeout limits a whole survey, because a user is waiting for it.
	surveyTimeout = 4 * time.Second
	// minSurveyGrace is the least time that the slower half of the robots gets to show that it is
	// reachable. It covers one lost packet, also on a new connection.
	minSurveyGrace = time.Second
)

// A survey sends the same request to many robots, for example to check them before a rollout
// starts.
//
// Gossip considers a robot alive for some seconds after its link has failed, and such a robot must
// not delay the survey for all of surveyTimeout. But a reachable robot may also be slow, for
// example because its disk is full, and its response matters most. The survey therefore probes slow
// robots, and keeps waiting only for those that respond to the probe.
type survey struct {
	// probe reports whether a robot responds at all. Nil waits for every robot.
	probe func(context.Context, envelope.Key) bool
	// request sends the request to a robot and stores the response.
	request func(context.Context, *member.Member)
}

// surveyRobots sends a request to each robot in the list that is alive in gossip, and returns the
// responses by name. It logs failed requests with their subject. The only possible error is ctx.Err().
func surveyRobots[R any](ctx context.Context, ip *Inspector, v *verified.View, robots []member.Member, subject string, request func(context.Context, *member.Member) (R, error)) (map[member.ID]R, error) {
	var online []*member.Member
	for i, m := range robots {
		if g, known := ip.Cluster.Gossip.Lookup(m.Index); m.Index == v.Self || known && g.State == gossip.Alive {
			online = append(online, &robots[i])
		}
	}
	var mu sync.Mutex // guards responses
	responses := map[member.ID]R{}
	s := survey{request: func(ctx context.Context, m *member.Member) {
		r, err := request(ctx, m)
		if err != nil {
			ip.Log.Debug("cannot fetch a member's "+subject, "member", m.ID, "err", err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		responses[m.ID] = r
	}}
	if ip.Cluster.IsEager(v) {
		s.probe = func(ctx context.Context, k envelope.Key) bool {
			_, err := ip.Probe(ctx, k)
			return err == nil || errors.Is(err, rpc.ErrRateLimited) // a local rate limit does not make the robot unreachable
		}
	}
	return responses, s.run(ctx, online)
}

// run returns when every robot has responded or timed out. The only error is ctx.Err().
func (s survey) run(ctx context.Context, robots []*member.Member) error {
	within, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	began, half := time.Now(), make(chan struct{})
	var grace time.Duration // written before half is closed
	var finished atomic.Int32
	var g errgroup.Group
	g.SetLimit(rpc.MaxPushes)
	for _, m := range robots {
		g.Go(func() error {
			ctx, giveUp := context.WithCancel(within)
			var watch sync.WaitGroup
			if s.probe != nil {
				watch.Go(func() {
					select {
					case <-half:
						s.giveUpIfUnreachable(ctx, m.Key, grace, giveUp)
					case <-ctx.Done():
					}
				})
			}
			s.request(ctx, m)
			giveUp()
			watch.Wait()
			if int(finished.Add(1)) == (len(robots)+1)/2 {
				grace = max(minSurveyGrace, 2*time.Since(began))
				close(half)
			}
			return nil
		})
	}
	return errors.Join(g.Wait(), ctx.Err())
}

// giveUpIfUnreachable calls giveUp once the duration grace has passed, unless the robot k has
// responded to a probe by then.
func (s survey) giveUpIfUnreachable(ctx context.Context, k envelope.Key, grace time.Duration, giveUp func()) {
	deadline := time.AfterFunc(grace, giveUp)
	defer deadline.Stop()
	if !async.Sleep(ctx, grace/4) { // most responses arrive meanwhile and need no probe
		return
	}
	if !s.probe(ctx, k) {
		<-ctx.Done()
	}
}
