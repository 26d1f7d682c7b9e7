package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/onlooker"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/model"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
)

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
// newest rollout even after it has ended. Errors wrap model.ErrNotReady, model.ErrNoRollout,
// model.ErrNotSpoken or model.ErrNoAnswer.
func (ro *Rollouts) Course(ctx context.Context, id uint64) (*Course, error) {
	v := ro.Cluster.ReadyView()
	if v == nil {
		return nil, model.ErrNotReady
	}
	forgotten := fmt.Errorf("%w: the stages of rollout %d are no longer available: voters keep them only for the latest rollout and for rollouts in progress", model.ErrNoRollout, id)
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
		return nil, fmt.Errorf("%w: %d", model.ErrNoRollout, id)
	}
	if onlooker.Looks() {
		return nil, model.ErrNoAnswer
	}
	c, err := ro.requestCourse(ctx, v, id)
	switch {
	case errors.Is(err, model.ErrNoRollout):
		return nil, forgotten
	case err != nil:
		return nil, ro.RPC.DescribeFailure(ctx, "the voter", err)
	}
	return c, nil
}

// requestCourse returns the first valid response from another voter. It skips voters that lag
// behind or send invalid data.
func (ro *Rollouts) requestCourse(ctx context.Context, v *verified.View, id uint64) (*Course, error) {
	ctx, cancel := context.WithTimeout(ctx, courseTimeout)
	defer cancel()
	var voters []envelope.Key
	for _, s := range v.Electorate.Voters {
		if s.Key != ro.Cluster.Key() {
			voters = append(voters, s.Key)
		}
	}
	return rpc.Hedge(ctx, voters, courseTimeout/10, func(ctx context.Context, to envelope.Key) (*Course, error) {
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
		return model.ErrNoRollout
	}
	return m.Course.Check()
}

// handleCourse responds with the stages from this voter's replicated state.
func (ro *Rollouts) handleCourse(_ context.Context, _ envelope.Key, m *courseMessage) (*courseMessage, error) {
	r := ro.Replica()
	if r == nil {
		return nil, model.ErrStarting
	}
	m.Course = r.State().CourseOf(m.Rollout)
	return m, nil
}

func viewCourse(v *verified.View, by member.ID, id uint64, c *rollout.Course) *Course {
	out := &Course{
		Schema: CourseSchema, Time: time.Now().UTC(), ToldBy: by, Rollout: id, InUse: c.InUse, Stages: []CourseStage{}, Metrics: []CourseMetric{},
	}
	for _, s := range c.Stages {
		out.Stages = append(out.Stages, CourseStage{s.Stage.String(), s.Wave, model.MemberNames(v, s.Robots), int(s.MayFail), s.SoakSeconds, s.ExposureSeconds})
	}
	for _, m := range c.Metrics {
		out.Metrics = append(out.Metrics, CourseMetric{m.Watch.Name, m.Watch.LimitPermille, human.OneLine(model.WithMemberNames(v, m.Finding), maxFindingBytes), m.Holds})
	}
	return out
}
