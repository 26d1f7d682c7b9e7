package diagnostics

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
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
	// courseProtocol requests all stages of a rollout from a voter. An order describes only the
	// open stage.
	courseProtocol = "/starling/course/1"
	courseFormat   = 1
	maxCourseBytes = 16 << 10
	// maxFindingBytes limits the length of the finding for one metric.
	maxFindingBytes = 600
	// courseTimeout limits the request, because a user is waiting for it.
	courseTimeout = 5 * time.Second
)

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
	c, from, err := ro.requestCourse(ctx, v, id)
	switch {
	case errors.Is(err, model.ErrNoRollout):
		return nil, forgotten
	case err != nil:
		return nil, ro.RPC.DescribeFailure(ctx, "the voter", err)
	}
	return viewCourse(v, member.ID(ro.Cluster.PeerName(from)), id, c), nil
}

// requestCourse returns the first valid response from another voter. It skips voters that lag
// behind or send invalid data.
func (ro *Rollouts) requestCourse(ctx context.Context, v *verified.View, id uint64) (c *rollout.Course, from envelope.Key, err error) {
	ctx, cancel := context.WithTimeout(ctx, courseTimeout)
	defer cancel()
	var voters []envelope.Key
	for _, s := range v.Electorate.Voters {
		if s.Key != ro.Cluster.Key() {
			voters = append(voters, s.Key)
		}
	}
	request := canonical.Encode(courseMessage{Format: courseFormat, Rollout: id})
	data, err := rpc.Hedge(ctx, voters, courseTimeout/10, func(ctx context.Context, to envelope.Key) ([]byte, error) {
		data, err := ro.RPC.Call(ctx, to, courseProtocol, request, maxCourseBytes)
		if err == nil {
			_, err = parseCourse(data, id)
		}
		return append(to[:], data...), err
	})
	if err != nil {
		return nil, from, err
	}
	c, err = parseCourse(data[copy(from[:], data):], id)
	return c, from, err
}

func parseCourse(data []byte, id uint64) (*rollout.Course, error) {
	var m courseMessage
	if err := canonical.DecodeFormat(data, maxCourseBytes, "course", courseFormat, &m); err != nil {
		return nil, err
	}
	if m.Course == nil || m.Rollout != id {
		return nil, model.ErrNoRollout
	}
	return m.Course, m.Course.Check()
}

// handleCourse responds with the stages from this voter's replicated state.
func (ro *Rollouts) handleCourse(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	var m courseMessage
	if err := canonical.DecodeFormat(request, voter.MaxQuestionBytes, "question", courseFormat, &m); err != nil {
		return nil, err
	}
	r := ro.Replica()
	if r == nil {
		return nil, model.ErrStarting
	}
	m.Course = r.State().CourseOf(m.Rollout)
	return canonical.Encode(m), nil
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
