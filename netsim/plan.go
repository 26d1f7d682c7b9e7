package netsim

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/planopts"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// plan builds the unsigned plan for a "ship" step, which starts a rollout in the scenario's story.
func (w *World) plan(r *release, s *scenario.Ship) (*rollout.Plan, error) {
	if w.isRehearsed(r) {
		return w.rehearsedPlan(r), nil
	}
	p := new(rollout.DefaultPlan())
	p.Swarm, p.Component, p.Release = w.swarm, r.Component, r.Ref()
	p.Created, p.Expires, p.LeaseSeconds = time.Now().Unix(), time.Now().Add(s.Expires).Unix(), seconds(s.Lease)
	p.Sim, p.HIL, p.Waived, p.DespiteQuarantine, p.Reason = s.Sim, s.HIL, s.Waived, s.DespiteQuarantine, s.Reason
	p.CanaryPermille, p.CanaryMin = permille(s.Canary), uint16(s.CanaryMin)
	p.CanaryGate.MaxFailures, p.CanaryGate.ExposureSeconds = uint16(s.CanaryMaxFailures), uint64(seconds(s.Exposure))
	times := map[string]time.Duration{
		"soak": s.Soak, "wave-soak": *cmp.Or(s.WaveSoak, &s.Soak), "final-soak": *cmp.Or(s.FinalSoak, &s.Soak), "min-healthy": s.MinHealthy,
		"healthy-deadline": s.HealthyDeadline, "silence-deadline": s.SilenceDeadline, "install-deadline": s.InstallDeadline,
	}
	for _, t := range planopts.Times(p) {
		*t.Seconds = seconds(times[t.Name])
	}
	words := map[string]string{"prefetch": s.Prefetch, "on-operator-lost": s.OnOperatorLost, "on-canary-fail": s.OnCanaryFail, "on-wave-fail": s.OnWaveFail}
	for _, c := range planopts.Choices(p) {
		if err := c.Set(words[c.Name]); err != nil {
			return nil, fmt.Errorf("invalid %s %q: expected %w", c.Name, words[c.Name], err)
		}
	}
	p.SoakGate.OnFail = p.WaveGate.OnFail // unlike the flag, on_wave_fail also applies to the final soak
	planopts.Tolerate(p, uint16(s.MaxFailures), permille(s.MaxFailuresShare))
	planopts.HoldAfter(p, s.HoldAfter)
	p.Waves = nil
	for _, share := range s.Waves {
		p.Waves = append(p.Waves, permille(share))
	}
	if p.BatchPermille = permille(s.Batch.Share); s.Batch.Share == 0 {
		p.BatchMax = uint16(s.Batch.Count)
	}
	for _, f := range s.Floors {
		p.Floors = append(p.Floors, rollout.Floor{Label: f.Label, Value: f.Value, MinAvailable: uint16(f.MinAvailable)})
	}
	when, err := rollout.ConditionsOf(s.OnlyWhen)
	if err != nil {
		return nil, err
	}
	p.Limit(rollout.Transfer{UpBytesPerSec: int64(s.MaxRate), DownBytesPerSec: int64(s.MaxRate), OnlyWhen: when})
	if s.Window != "" {
		open, err := window.Parse(s.Window, time.Now())
		if err != nil {
			return nil, err
		}
		p.Restrict(open)
	}
	for _, text := range s.Metrics {
		watch, err := rollout.ParseWatch(text)
		if err != nil {
			return nil, err
		}
		p.Watch(append(p.Metrics, watch))
	}
	w.random("plan", r.spec.Ref()).fill(p.Seed[:])
	return p, nil
}

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) }

func permille(s scenario.Share) uint16 { return uint16(int64(s) * 1000 / int64(scenario.Whole)) }

// planFlags returns the flags of "starling rollout start" that reproduce the timing and the failure
// limit of p. It omits settings that equal the defaults. If p is nil, it returns "".
func planFlags(p *rollout.Plan) string {
	if p == nil {
		return ""
	}
	var flags []string
	add := func(name string, is, usual uint32) {
		if is != usual {
			flags = append(flags, "--"+name, strict.FormatDuration(time.Duration(is)*time.Second))
		}
	}
	usual := planopts.Times(new(rollout.DefaultPlan()))
	for i, t := range planopts.Times(p) {
		if add(t.Name, *t.Seconds, *usual[i].Seconds); t.Name == "soak" {
			add("robot-hours", uint32(p.CanaryGate.ExposureSeconds), planopts.ExposurePerSoak**t.Seconds)
		}
	}
	if p.WaveGate.MaxFailuresPermille == 0 {
		flags = append(flags, fmt.Sprint("--max-failures ", p.WaveGate.MaxFailures))
	}
	return strings.Join(flags, " ")
}
