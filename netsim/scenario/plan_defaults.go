package scenario

import (
	"fmt"
	"reflect"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// planDefaults gives plans the command line's times where the file has none.
func (s *Scenario) planDefaults(written func(path string) bool) {
	for i, step := range s.Story {
		if p := step.Ship; p != nil && p.Brief {
			p.Brief = false
		} else if p != nil {
			*p = s.asOnTheCommandLine(*p, func(key string) bool { return written(fmt.Sprintf("story[%d].ship.%s", i, key)) })
		}
	}
}

// asOnTheCommandLine takes the deadlines, and then the watch times, each if the run can see them end.
func (s *Scenario) asOnTheCommandLine(p Ship, written func(key string) bool) Ship {
	d, q := rollout.DefaultPlan(), p
	or := func(key string, have time.Duration, seconds uint32) time.Duration {
		if written(key) {
			return have
		}
		return time.Duration(seconds) * time.Second
	}
	q.HealthyDeadline = or("healthy_deadline", p.HealthyDeadline, d.HealthyDeadlineSeconds)
	q.SilenceDeadline = or("silence_deadline", p.SilenceDeadline, d.SilenceDeadlineSeconds)
	if !written("max_failures") && !written("max_failures_share") {
		q.MaxFailuresShare = Whole / 1000 * Share(d.WaveGate.MaxFailuresPermille)
	}
	if q.HealthyDeadline < q.SilenceDeadline && 2*q.SilenceDeadline <= s.Duration {
		p = q
	}
	q = p
	q.MinHealthy = or("min_healthy", p.MinHealthy, d.MinHealthySeconds)
	q.Soak = or("soak", p.Soak, d.CanaryGate.SoakSeconds)
	q.Exposure = or("exposure", p.Exposure, 10*uint32(q.Soak/time.Second))
	if q.WaveSoak == nil {
		q.WaveSoak = new(time.Duration(d.WaveGate.SoakSeconds) * time.Second)
	}
	if q.FinalSoak == nil {
		q.FinalSoak = new(time.Duration(d.SoakGate.SoakSeconds) * time.Second)
	}
	watched := max(q.Soak, q.Exposure) + *q.FinalSoak + time.Duration(len(q.Waves))*(*q.WaveSoak+q.MinHealthy)
	if q.MinHealthy < q.HealthyDeadline && watched+time.Hour <= s.Duration {
		p = q
	}
	return p
}

// spelledOut is s with Brief wherever Parse would else read more into its canonical form than it says.
func (s *Scenario) spelledOut() *Scenario {
	c := s.Clone()
	var brief Ship
	strict.Fill(&brief)
	for _, step := range c.Story {
		if p := step.Ship; p != nil {
			printed := func(key string) bool { return !fieldByKey(p, key).Equal(fieldByKey(&brief, key)) }
			p.Brief = !reflect.DeepEqual(*p, c.asOnTheCommandLine(*p, printed))
		}
	}
	return c
}
