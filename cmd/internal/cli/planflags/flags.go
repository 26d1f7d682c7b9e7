package planflags

import (
	"crypto/rand"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasecmd"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// Flags holds the flags of a plan as the user has typed them.
type Flags struct {
	Cmd          *cobra.Command // the command that defines the flags
	File         string         // a YAML file with further flags; empty is none
	Component    string
	Metrics      string
	Reason       string
	AllowBlocked bool
	Demand       releasecmd.Demand
	selectionFlags

	canary, waves, batch                                  string
	canaryMin, canaryFailures, maxFailures                uint16
	watch, robotHours, waveWatch, finalWatch              string
	minHealthy, healthyDeadline, silenceDeadline          string
	installDeadline, expires, lease                       string
	maxRate, onlyWhen                                     string
	prefetch, onLost, onCanaryFail, onWaveFail, holdAfter string
	floors                                                []string
	bench, careful, sim, benchResult                      bool
	waived                                                string
	watched                                               watchFlag

	lines map[string]string // the position of each flag in File, such as field.yaml:3
}

// Define defines the flags on cmd.
func (k *Flags) Define(cmd *cobra.Command) {
	k.Cmd = cmd
	f := cmd.Flags()
	if f.Lookup("component") == nil {
		f.StringVar(&k.Component, "component", manifest.DefaultComponent, "which part of the robots' software")
	}
	f.BoolVar(&k.bench, "bench", false, "a try on the bench: minutes instead of days; other flags count on top of it")
	f.BoolVar(&k.careful, "careful", false, "days instead of hours, small waves, and a person lets it go on after the canaries; other flags count on top of it")
	f.StringVar(&k.canary, "canary", "5%", "who goes first: a share of the robots, robots by name (r03,r11), or only robots with a label (site=yard); 0% with --canary-min 0 is no canary")
	f.Uint16Var(&k.canaryMin, "canary-min", 1, "canaries at least")
	f.Uint16Var(&k.canaryFailures, "canary-max-failures", 0, "canaries that may fail")
	k.selectionFlags.flags(cmd)
	k.Requires = releasecmd.RequiresFlag(cmd)
	k.watch, k.watched.time = "2h", &k.watch
	f.Var(&k.watched, "watch", "how long each canary is watched, and must stay healthy; names among it are --metrics: 30m,path_error_m")
	f.StringVar(&k.Metrics, "metrics", "", "robots' metrics that hold the rollout if they rise by 20 %, or as said: path_error_m,cpu_percent=+50%,speed_mps=-10%")
	f.StringVar(&k.robotHours, "robot-hours", "20", "healthy hours that all canaries need together (10 times --watch, if only that is given); or a time such as 90m")
	f.StringVar(&k.waves, "waves", "10%,20%,40%,100%", "rising shares of the robots that follow")
	f.StringVar(&k.waveWatch, "wave-watch", "30m", "how long each robot of a wave is watched")
	f.StringVar(&k.finalWatch, "final-watch", "24h", "how long all robots are watched at the end")
	f.Uint16Var(&k.maxFailures, "max-failures", 1, "robots of a wave that may fail, and at most 5 % of them")
	f.StringVar(&k.batch, "batch", "25%", "how many robots may switch at once: a share, or a number")
	f.StringArrayVar(&k.floors, "floor", nil, "`LABEL=VALUE:N` keeps N robots with this label in service; may be repeated")
	f.StringVar(&k.minHealthy, "min-healthy", "1m", "healthy time on trial after which a robot commits")
	f.StringVar(&k.healthyDeadline, "healthy-deadline", "15m", "a robot that has not committed by then goes back")
	f.StringVar(&k.silenceDeadline, "silence-deadline", "30m", "silence after arming that counts as failure; above --healthy-deadline")
	f.StringVar(&k.installDeadline, "install-deadline", "2h", "a robot that is not ready by then is deferred to a later batch")
	f.StringVar(&k.prefetch, "prefetch", "next", "who may fetch early: stage, next or all")
	f.StringVar(&k.maxRate, "max-rate", "", "how much of images a machine sends, and takes in, while the rollout is open: `RATE` such as 200KiB/s, or up=RATE,down=RATE,peer=RATE")
	f.StringVar(&k.onlyWhen, "only-when", "", "robots fetch it only when all of these hold: charging, still, idle")
	f.StringVar(&k.expires, "expires", "14d", "after which nothing of the plan starts any more")
	f.StringVar(&k.lease, "lease", "0s", "how long the swarm goes on while it hears nothing of the operator; 0s is as long as the plan")
	f.StringVar(&k.onLost, "on-operator-lost", "finish", "what the swarm does when --lease is over: advance, hold, or finish the stage and hold")
	f.StringVar(&k.onCanaryFail, "on-canary-fail", "revert", "what a failed canary does: revert or hold")
	f.StringVar(&k.onWaveFail, "on-wave-fail", "hold", "what a failed wave does: revert or hold")
	f.StringVar(&k.holdAfter, "hold-after", "", "wait for a person after this stage: canary or wave")
	f.BoolVar(&k.sim, "sim", false, "wait for the signed result of a simulation first")
	f.BoolVar(&k.benchResult, "bench-result", false, "wait for the signed result of a bench test, by robots with label role=hil or another bench")
	f.StringVar(&k.waived, "waived", "", "why no result is needed, for people")
	f.BoolVar(&k.AllowBlocked, "allow-blocked", false, "let a release out again that failed before, and is blocked; needs --reason")
	f.StringVar(&k.Reason, "reason", "", "why, for people")
	k.Demand.Define(cmd)
	cli.AliasFlags(cmd, map[string]string{
		"soak": "watch", "exposure": "robot-hours", "wave-soak": "wave-watch", "final-soak": "final-watch", "hil": "bench-result", "despite-quarantine": "allow-blocked",
	})
}

// Plan returns the plan that the flags request, without a release or robots.
func (k *Flags) Plan(now time.Time) (*rollout.Plan, error) {
	p := rollout.DefaultPlan()
	k.moveWatchMetrics() // for --watch on the command line
	if err := k.LoadFile(k.File); err != nil {
		return nil, err
	}
	k.moveWatchMetrics() // for watch in the plan file
	r := &reader{err: k.preset(), lines: k.lines}
	if f := k.Cmd.Flags(); k.together != "" { // download early, and allow time for the whole group to become ready
		if !f.Changed("prefetch") {
			k.prefetch = "all"
		}
		if !f.Changed("install-deadline") && !k.bench {
			k.installDeadline = "24h"
		}
	}
	p.Component = k.Component
	k.checkGiven(r, k.Cmd.Flags())
	switch k.parse(r, k.canary); {
	case k.Canaries.IsZero():
		p.CanaryPermille, p.CanaryMin = r.permille("--canary", k.canary), k.canaryMin
	case len(k.Canaries.Names) > 0:
		p.CanaryPermille, p.CanaryMin = 0, uint16(len(k.Canaries.Names))
	default:
		p.CanaryMin = k.canaryMin
	}
	p.CanaryGate.SoakSeconds, p.CanaryGate.MaxFailures = r.seconds("--watch", k.watch), k.canaryFailures
	p.CanaryGate.ExposureSeconds = uint64(r.robotHours(k.robotHours))
	if f := k.Cmd.Flags(); f.Changed("watch") && !f.Changed("robot-hours") && !k.bench {
		p.CanaryGate.ExposureSeconds = 10 * uint64(p.CanaryGate.SoakSeconds)
	}
	p.WaveGate.SoakSeconds, p.SoakGate.SoakSeconds = r.seconds("--wave-watch", k.waveWatch), r.seconds("--final-watch", k.finalWatch)
	p.WaveGate.MaxFailures, p.SoakGate.MaxFailures = k.maxFailures, k.maxFailures
	if k.Cmd.Flags().Changed("max-failures") {
		p.WaveGate.MaxFailuresPermille, p.SoakGate.MaxFailuresPermille = 0, 0
	}
	p.Waves = r.waves(k.waves)
	if r.err == nil {
		r.err = checkWaves(k.waves, p.Waves)
	}
	r.batch(&p, k.batch)
	p.MinHealthySeconds, p.HealthyDeadlineSeconds = r.seconds("--min-healthy", k.minHealthy), r.seconds("--healthy-deadline", k.healthyDeadline)
	p.SilenceDeadlineSeconds, p.InstallDeadlineSeconds = r.seconds("--silence-deadline", k.silenceDeadline), r.seconds("--install-deadline", k.installDeadline)
	p.LeaseSeconds = r.seconds("--lease", k.lease)
	p.Prefetch = choose(r, "--prefetch", k.prefetch, map[string]rollout.Prefetch{"stage": rollout.FetchStage, "next": rollout.FetchNext, "all": rollout.FetchAll})
	p.OnOperatorLost = choose(r, "--on-operator-lost", k.onLost, map[string]rollout.Then{"advance": rollout.Advance, "hold": rollout.Hold, "finish": rollout.FinishHold})
	fail := map[string]rollout.Then{"revert": rollout.Revert, "hold": rollout.Hold}
	p.CanaryGate.OnFail, p.WaveGate.OnFail = choose(r, "--on-canary-fail", k.onCanaryFail, fail), choose(r, "--on-wave-fail", k.onWaveFail, fail)
	r.holdAfter(&p, k.holdAfter)
	for _, f := range k.floors {
		p.Floors = append(p.Floors, r.floors(f)...)
	}
	p.Limit(r.transfer(k.maxRate, k.onlyWhen))
	p.Watch(r.metrics(k.Metrics))
	p.Sim, p.HIL, p.Waived, p.DespiteQuarantine, p.Reason = k.sim, k.benchResult, k.waived, k.AllowBlocked, k.Reason
	p.Created = now.Unix()
	p.Expires = p.Created + int64(r.seconds("--expires", k.expires))
	if _, err := rand.Read(p.Seed[:]); err != nil {
		return nil, fmt.Errorf("choose the seed of the cohorts: %w", err)
	}
	return &p, r.err
}
