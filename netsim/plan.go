package netsim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// endActions maps the scenario's names for gate and lease actions to their values in a plan.
var endActions = map[string]rollout.Then{"advance": rollout.Advance, "hold": rollout.Hold, "revert": rollout.Revert, "finish": rollout.FinishHold}

// prefetches lists the values of Ship.Prefetch, in the order of the rollout.Prefetch constants.
var prefetches = []string{"stage", "next", "all"}

// plan builds the unsigned plan for a "ship" step, which starts a rollout in the scenario's story.
func (w *World) plan(r *release, s *scenario.Ship) (*rollout.Plan, error) {
	if w.isRehearsed(r) {
		return w.rehearsedPlan(r), nil
	}
	soak := func(d *time.Duration) uint32 {
		if d == nil {
			return seconds(s.Soak)
		}
		return seconds(*d)
	}
	p := &rollout.Plan{
		Format: rollout.PlanFormat, Swarm: w.swarm, Component: r.Component, Release: r.Ref(),
		Created: time.Now().Unix(), Expires: time.Now().Add(s.Expires).Unix(),
		Sim: s.Sim, HIL: s.HIL, Waived: s.Waived,
		CanaryPermille: permille(s.Canary), CanaryMin: uint16(s.CanaryMin),
		CanaryGate: rollout.Gate{
			MaxFailures: uint16(s.CanaryMaxFailures), SoakSeconds: seconds(s.Soak), ExposureSeconds: uint64(seconds(s.Exposure)), OnFail: endActions[s.OnCanaryFail],
		},
		WaveGate:               rollout.Gate{MaxFailures: uint16(s.MaxFailures), SoakSeconds: soak(s.WaveSoak), OnFail: endActions[s.OnWaveFail]},
		SoakGate:               rollout.Gate{MaxFailures: uint16(s.MaxFailures), SoakSeconds: soak(s.FinalSoak), OnFail: endActions[s.OnWaveFail]},
		MinHealthySeconds:      seconds(s.MinHealthy),
		HealthyDeadlineSeconds: seconds(s.HealthyDeadline), SilenceDeadlineSeconds: seconds(s.SilenceDeadline), InstallDeadlineSeconds: seconds(s.InstallDeadline),
		LeaseSeconds: seconds(s.Lease), OnOperatorLost: endActions[s.OnOperatorLost],
		DespiteQuarantine: s.DespiteQuarantine, Reason: s.Reason,
	}
	p.WaveGate.MaxFailuresPermille, p.SoakGate.MaxFailuresPermille = permille(s.MaxFailuresShare), permille(s.MaxFailuresShare)
	for _, share := range s.Waves {
		p.Waves = append(p.Waves, permille(share))
	}
	if s.Batch.Share != 0 {
		p.BatchPermille = permille(s.Batch.Share)
	} else {
		p.BatchMax = uint16(s.Batch.Count)
	}
	for _, f := range s.Floors {
		p.Floors = append(p.Floors, rollout.Floor{Label: f.Label, Value: f.Value, MinAvailable: uint16(f.MinAvailable)})
	}
	switch s.HoldAfter {
	case "canary":
		p.CanaryGate.OnPass = rollout.Hold
	case "wave":
		p.WaveGate.OnPass = rollout.Hold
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
	i := slices.Index(prefetches, s.Prefetch)
	if i < 0 {
		return nil, fmt.Errorf("invalid prefetch %q", s.Prefetch)
	}
	p.Prefetch = rollout.Prefetch(i)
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
	d := rollout.DefaultPlan()
	var flags []string
	for _, f := range []struct {
		name      string
		is, usual uint32
	}{
		{"soak", p.CanaryGate.SoakSeconds, d.CanaryGate.SoakSeconds},
		{"robot-hours", uint32(p.CanaryGate.ExposureSeconds), 10 * p.CanaryGate.SoakSeconds},
		{"wave-soak", p.WaveGate.SoakSeconds, d.WaveGate.SoakSeconds},
		{"final-soak", p.SoakGate.SoakSeconds, d.SoakGate.SoakSeconds},
		{"min-healthy", p.MinHealthySeconds, d.MinHealthySeconds},
		{"healthy-deadline", p.HealthyDeadlineSeconds, d.HealthyDeadlineSeconds},
		{"silence-deadline", p.SilenceDeadlineSeconds, d.SilenceDeadlineSeconds},
		{"install-deadline", p.InstallDeadlineSeconds, d.InstallDeadlineSeconds},
	} {
		if f.is != f.usual {
			flags = append(flags, "--"+f.name, strict.FormatDuration(time.Duration(f.is)*time.Second))
		}
	}
	if p.WaveGate.MaxFailuresPermille == 0 {
		flags = append(flags, fmt.Sprint("--max-failures ", p.WaveGate.MaxFailures))
	}
	return strings.Join(flags, " ")
}
