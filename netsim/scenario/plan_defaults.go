package scenario

import (
	"fmt"
	"reflect"
	"time"

	"github.com/starling-swarm/starling/consensus/planopts"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// planDefaults fills in the durations that the scenario file omits from its rollout plans, using
// the defaults of the starling command. The function given as written reports whether the file sets
// the key at a path.
func (s *Scenario) planDefaults(written func(path string) bool) {
	for i, step := range s.Story {
		if p := step.Ship; p != nil && p.Brief {
			p.Brief = false
		} else if p != nil {
			*p = s.withCommandLineDefaults(*p, func(key string) bool { return written(fmt.Sprintf("story[%d].ship.%s", i, key)) })
		}
	}
}

// withCommandLineDefaults returns p with the starling command's defaults for the deadlines and soak
// times that the file omits. The deadlines and the soak times are two separate groups. A group's
// defaults are applied only if the simulated run is long enough for them.
func (s *Scenario) withCommandLineDefaults(p Ship, written func(key string) bool) Ship {
	q, d := p, rollout.DefaultPlan()
	of := func(seconds uint32) time.Duration { return time.Duration(seconds) * time.Second }
	or := func(key string, have, usual time.Duration) time.Duration {
		if written(key) {
			return have
		}
		return usual
	}
	q.HealthyDeadline = or("healthy_deadline", p.HealthyDeadline, of(d.HealthyDeadlineSeconds))
	q.SilenceDeadline = or("silence_deadline", p.SilenceDeadline, of(d.SilenceDeadlineSeconds))
	if !written("max_failures") && !written("max_failures_share") {
		q.MaxFailuresShare = Whole / 1000 * Share(d.WaveGate.MaxFailuresPermille)
	}
	if q.HealthyDeadline < q.SilenceDeadline && 2*q.SilenceDeadline <= s.Duration {
		p = q
	}
	q = p
	q.MinHealthy = or("min_healthy", p.MinHealthy, of(d.MinHealthySeconds))
	q.Soak = or("soak", p.Soak, of(d.CanaryGate.SoakSeconds))
	q.Exposure = or("exposure", p.Exposure, planopts.ExposurePerSoak*q.Soak)
	if q.WaveSoak == nil {
		q.WaveSoak = new(of(d.WaveGate.SoakSeconds))
	}
	if q.FinalSoak == nil {
		q.FinalSoak = new(of(d.SoakGate.SoakSeconds))
	}
	watched := max(q.Soak, q.Exposure) + *q.FinalSoak + time.Duration(len(q.Waves))*(*q.WaveSoak+q.MinHealthy)
	if q.MinHealthy < q.HealthyDeadline && watched+time.Hour <= s.Duration {
		p = q
	}
	return p
}

// withBriefFlags returns a copy of s for printing. Parse replaces the omitted durations of a plan
// by the starling command's defaults, unless the plan sets Brief. The copy therefore sets Brief on
// each plan that would otherwise change when it is printed and parsed again.
func (s *Scenario) withBriefFlags() *Scenario {
	c := s.Clone()
	var brief Ship
	strict.Fill(&brief)
	for _, step := range c.Story {
		if p := step.Ship; p != nil {
			printed := func(key string) bool { return !fieldByKey(p, key).Equal(fieldByKey(&brief, key)) }
			p.Brief = !reflect.DeepEqual(*p, c.withCommandLineDefaults(*p, printed))
		}
	}
	return c
}
