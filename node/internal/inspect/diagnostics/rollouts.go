package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/onlooker"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/feature"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/model"
)

// Rollouts queries voters for those details of a rollout that other members do not have.
type Rollouts struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Plans   *plans.Tracker
	// Replica returns this node's Raft replica, or nil.
	Replica func() *consensus.Replica
	Log     *slog.Logger
}

// Protocols lists the protocols that Rollouts serves.
func (ro *Rollouts) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		courseProtocol.Serve(ro.handleCourse),
		comparisonProtocol.Serve(ro.handleComparison),
		concurrentProtocol.Serve(ro.handleConcurrent),
	}
}

const (
	courseFormat   = 1
	maxCourseBytes = 16 << 10
	// maxFindingBytes limits the length of the finding for one metric.
	maxFindingBytes = 600
	// courseTimeout limits the request, because a user is waiting for it.
	courseTimeout = 5 * time.Second
)

// courseProtocol requests all stages of a rollout from a voter. An order describes only the
// open stage.
var courseProtocol = rpc.Method[courseMessage, courseMessage]{
	Name: "/starling/course/1", Format: courseFormat, MaxRequest: voter.MaxQuestionBytes, MaxResponse: maxCourseBytes,
}

// A courseMessage is both the request for a rollout's stages and the response. The response sets
// Course if the voter still has that rollout.
type courseMessage struct {
	Format  uint            `cbor:"0,keyasint"`
	Rollout uint64          `cbor:"1,keyasint"`
	Course  *rollout.Course `cbor:"2,keyasint"`
}

// Course returns the stages of a rollout. A voter reads the stages from its own state, and other
// nodes request them from a voter. Voters keep the stages of all unfinished rollouts, and of the
// newest rollout even after it has ended. Errors wrap nodeerr.ErrNotReady, nodeerr.ErrNoRollout,
// nodeerr.ErrNotSpoken or nodeerr.ErrNoAnswer.
func (ro *Rollouts) Course(ctx context.Context, id uint64) (*model.Course, error) {
	v := ro.Cluster.ReadyView()
	if v == nil {
		return nil, nodeerr.ErrNotReady
	}
	forgotten := fmt.Errorf("%w: the stages of rollout %d are no longer available: voters keep them only for the latest rollout and for rollouts in progress", nodeerr.ErrNoRollout, id)
	if r := ro.Replica(); r != nil {
		s := r.State()
		if c := s.CourseOf(id); c != nil {
			return viewCourse(v, ro.Cluster.ID(), id, c), nil
		}
		if id > 0 && id <= s.Rollouts {
			return nil, forgotten
		}
	}
	if v.Order == nil || id == 0 || id > v.Order.Rollouts {
		return nil, fmt.Errorf("%w: %d", nodeerr.ErrNoRollout, id)
	}
	if onlooker.Looks() {
		return nil, nodeerr.ErrNoAnswer
	}
	c, err := ro.requestCourse(ctx, v, id)
	switch {
	case errors.Is(err, nodeerr.ErrNoRollout):
		return nil, forgotten
	case err != nil:
		return nil, ro.RPC.DescribeFailure(ctx, "the voter", err)
	}
	return c, nil
}

// requestCourse returns the first valid response from another voter. It skips voters that lag
// behind or send invalid data.
func (ro *Rollouts) requestCourse(ctx context.Context, v *verified.View, id uint64) (*model.Course, error) {
	ctx, cancel := context.WithTimeout(ctx, courseTimeout)
	defer cancel()
	var voters []envelope.Key
	for _, s := range v.Electorate.Voters {
		if s.Key != ro.Cluster.Key() {
			voters = append(voters, s.Key)
		}
	}
	return rpc.Hedge(ctx, voters, courseTimeout/10, func(ctx context.Context, to envelope.Key) (*model.Course, error) {
		m, err := courseProtocol.Call(ctx, ro.RPC, to, courseMessage{Format: courseFormat, Rollout: id})
		if err == nil {
			err = m.check(id)
		}
		if err != nil {
			return nil, err
		}
		return viewCourse(v, member.ID(ro.Cluster.PeerName(to)), id, m.Course), nil
	})
}

// check validates the response to a request for the rollout id.
func (m *courseMessage) check(id uint64) error {
	if m.Course == nil || m.Rollout != id {
		return nodeerr.ErrNoRollout
	}
	return m.Course.Check()
}

// handleCourse responds with the stages from this voter's replicated state.
func (ro *Rollouts) handleCourse(_ context.Context, _ envelope.Key, m *courseMessage) (*courseMessage, error) {
	r := ro.Replica()
	if r == nil {
		return nil, nodeerr.ErrStarting
	}
	m.Course = r.State().CourseOf(m.Rollout)
	return m, nil
}

func viewCourse(v *verified.View, by member.ID, id uint64, c *rollout.Course) *model.Course {
	out := &model.Course{
		Schema: model.CourseSchema, Time: time.Now().UTC(), ToldBy: by, Rollout: id, InUse: c.InUse, Stages: []model.CourseStage{}, Metrics: []model.CourseMetric{},
	}
	for _, s := range c.Stages {
		out.Stages = append(out.Stages, model.CourseStage{Stage: s.Stage.String(), Wave: s.Wave, Robots: v.MemberNames(s.Robots), MayFail: int(s.MayFail), SoakSeconds: s.SoakSeconds, ExposureSeconds: s.ExposureSeconds})
	}
	for _, m := range c.Metrics {
		out.Metrics = append(out.Metrics, model.CourseMetric{Name: m.Watch.Name, LimitPermille: m.Watch.LimitPermille, Finding: human.OneLine(order.NameRobots(m.Finding, v.Roster), maxFindingBytes), Holds: m.Holds})
	}
	return out
}

const (
	comparisonFormat   = 1
	maxComparisonBytes = 16 << 10
	// comparisonTimeout limits the request, because a user is waiting for it.
	comparisonTimeout = 5 * time.Second
)

// comparisonProtocol requests the newest metric comparison of a rollout from a voter. An order
// carries only one sentence of it.
var comparisonProtocol = rpc.Method[comparisonMessage, comparisonMessage]{
	Name: "/starling/comparison/1", Format: comparisonFormat, MaxRequest: voter.MaxQuestionBytes, MaxResponse: maxComparisonBytes,
}

// A comparisonMessage is both the request for a rollout's metric comparison and the response. The
// response sets Comparison if the voter has one.
type comparisonMessage struct {
	Format     uint                `cbor:"0,keyasint"`
	Rollout    uint64              `cbor:"1,keyasint"`
	Comparison *rollout.Comparison `cbor:"2,keyasint"`
}

// handleComparison responds with a rollout's metric comparison, taken from this voter's replicated
// state.
func (ro *Rollouts) handleComparison(_ context.Context, _ envelope.Key, m *comparisonMessage) (*comparisonMessage, error) {
	r := ro.Replica()
	if r == nil {
		return nil, nodeerr.ErrStarting
	}
	m.Comparison = r.State().ComparisonOf(m.Rollout)
	return m, nil
}

// ExplainMetrics describes the newest metric comparison of the last rollout: its result and its
// statistical significance. It returns nil if the plan monitors no metrics. It requests the
// comparison from a voter, and returns a note if no voter responds.
func (ro *Rollouts) ExplainMetrics(ctx context.Context) []string {
	v := ro.Cluster.ReadyView()
	if v == nil || v.Order == nil || v.Order.Rollout == nil || v.Order.Level < feature.MetricComparisons {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, comparisonTimeout)
	defer cancel()
	r := v.Order.Rollout
	p := ro.Plans.Plan(v, r)
	if p == nil || len(p.Metrics) == 0 {
		return nil
	}
	c, err := ro.requestComparison(ctx, v, r.ID)
	switch {
	case err != nil:
		ro.Log.Debug("cannot fetch the metric comparison", "err", err)
		return []string{"the result of the metric comparison is unavailable: no voter responded"}
	case c == nil && r.Status.Final():
		return nil
	case c == nil:
		return []string{"metrics are compared at the end of each soak time"}
	}
	out := c.Explain(p)
	for i := range out {
		out[i] = order.NameRobots(out[i], v.Roster)
	}
	return out
}

func (ro *Rollouts) requestComparison(ctx context.Context, v *verified.View, id uint64) (*rollout.Comparison, error) {
	if r := ro.Replica(); r != nil {
		return r.State().ComparisonOf(id), nil
	}
	m, err := rpc.Hedge(ctx, v.Electorate.Voters, comparisonTimeout/10, func(ctx context.Context, to order.Voter) (*comparisonMessage, error) {
		return comparisonProtocol.Call(ctx, ro.RPC, to.Key, comparisonMessage{Format: comparisonFormat, Rollout: id})
	})
	if err != nil {
		return nil, err
	}
	return m.Comparison, nil
}
