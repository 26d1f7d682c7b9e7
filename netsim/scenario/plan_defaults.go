package scenario

import (
	"fmt"
	"reflect"
	"time"

	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// planDefaults applies the command line's defaults to the plan times that the file omits.
func (s *Scenario) planDefaults(written func(path string) bool) {
	for i, step := range s.Story {
		if p := step.Ship; p != nil && p.Brief {
			p.Brief = false
		} else if p != nil {
			*p = s.withCommandLineDefaults(*p, func(key string) bool { return written(fmt.Sprintf("story[%d].ship.%s", i, key)) })
		}
	}
}

// withCommandLineDefaults returns p with the command line's default deadlines and soak times. Each
// of the two sets is applied only if the run is long enough for it. A test in package netsim
// compares these values with rollout.DefaultPlan.
func (s *Scenario) withCommandLineDefaults(p Ship, written func(key string) bool) Ship {
	q := p
	or := func(key string, have, usual time.Duration) time.Duration {
		if written(key) {
			return have
		}
		return usual
	}
	q.HealthyDeadline = or("healthy_deadline", p.HealthyDeadline, 15*time.Minute)
	q.SilenceDeadline = or("silence_deadline", p.SilenceDeadline, 30*time.Minute)
	if !written("max_failures") && !written("max_failures_share") {
		q.MaxFailuresShare = Whole / 20
	}
	if q.HealthyDeadline < q.SilenceDeadline && 2*q.SilenceDeadline <= s.Duration {
		p = q
	}
	q = p
	q.MinHealthy = or("min_healthy", p.MinHealthy, time.Minute)
	q.Soak = or("soak", p.Soak, 2*time.Hour)
	q.Exposure = or("exposure", p.Exposure, 10*q.Soak)
	if q.WaveSoak == nil {
		q.WaveSoak = new(30 * time.Minute)
	}
	if q.FinalSoak == nil {
		q.FinalSoak = new(24 * time.Hour)
	}
	watched := max(q.Soak, q.Exposure) + *q.FinalSoak + time.Duration(len(q.Waves))*(*q.WaveSoak+q.MinHealthy)
	if q.MinHealthy < q.HealthyDeadline && watched+time.Hour <= s.Duration {
		p = q
	}
	return p
}

// withBriefFlags returns a copy of s in which Brief is set on each plan that Parse would otherwise
// change by applying the command line's defaults.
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
