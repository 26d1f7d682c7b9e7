package planflags

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/buildverify"
	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

// Flags holds the flags of a plan as the user has typed them.
type Flags struct {
	Cmd *cobra.Command // the command that defines the flags
	// BenchReason is the plan's reason in a bench test. It includes Reason.
	BenchReason  string
	File         string // a YAML file with further flags; empty is none
	Component    string
	Metrics      string
	Reason       string
	AllowBlocked bool
	Demand       buildverify.Demand
	selectionFlags

	canary, waves, batch                                  string
	canaryMin, canaryFailures, maxFailures                uint16
	soak, robotHours, waveSoak, finalSoak                 string
	minHealthy, healthyDeadline, silenceDeadline          string
	installDeadline, expires, lease                       string
	maxRate, onlyWhen, window, onSilence                  string
	prefetch, onLost, onCanaryFail, onWaveFail, holdAfter string
	floors                                                []string
	quick, careful, sim, benchResult                      bool
	waived                                                string
	soakValue                                             soakFlag

	swarm *node.Status      // see PlanFor; nil if unknown
	lines map[string]string // the position of each flag in File, such as field.yaml:3
}

// Define defines the flags on cmd.
func (k *Flags) Define(cmd *cobra.Command) {
	k.Cmd = cmd
	f := cmd.Flags()
	if f.Lookup("component") == nil {
		f.StringVar(&k.Component, "component", manifest.DefaultComponent, "component to update")
	}
	f.BoolVar(&k.quick, "quick", false, "use short soak times and deadlines, for testing (minutes instead of days); other flags override this preset")
	f.BoolVar(&k.careful, "careful", false, "use long soak times and small waves, and hold for approval after the canaries; other flags override this preset")
	f.StringVar(&k.canary, "canary", "5%", "robots that update first: a percentage, names (r03,r11) or a label (site=yard); 0% with --canary-min 0 disables canaries")
	f.Uint16Var(&k.canaryMin, "canary-min", 1, "minimum number of canaries")
	f.Uint16Var(&k.canaryFailures, "canary-max-failures", 0, "number of canary failures to tolerate")
	k.selectionFlags.flags(cmd)
	k.Requires = releasebuild.RequiresFlag(cmd)
	k.soak, k.soakValue.time = "2h", &k.soak
	f.Var(&k.soakValue, "soak", "time for which each canary must stay healthy before the waves start")
	f.StringVar(&k.Metrics, "metrics", "", "hold the rollout if one of these metrics rises by 20%, or changes by the given limit: path_error_m,cpu_percent=+50%,speed_mps=-10%")
	f.StringVar(&k.robotHours, "robot-hours", "20", "total healthy time required across all canaries, in hours or as a duration such as 90m (10 times the value of --soak if only that flag is set, and 0 if the swarm expects power cuts)")
	f.StringVar(&k.waves, "waves", "10%,20%,40%,100%", "cumulative percentages of robots to update in each wave")
	f.StringVar(&k.waveSoak, "wave-soak", "30m", "time for which each robot of a wave must stay healthy before the next stage")
	f.StringVar(&k.finalSoak, "final-soak", "24h", "time for which all robots must stay healthy before the rollout completes")
	f.Uint16Var(&k.maxFailures, "max-failures", 1, "number of robot failures to tolerate per wave; the default is also limited to 5% of the wave")
	f.StringVar(&k.batch, "batch", "25%", "maximum robots to update at the same time: a percentage or a number")
	f.StringArrayVar(&k.floors, "floor", nil, "keep at least N robots with a label in service, as `LABEL=VALUE:N` (can be repeated)")
	f.StringVar(&k.minHealthy, "min-healthy", "1m", "time for which a robot must be healthy in its trial before it commits the release")
	f.StringVar(&k.healthyDeadline, "healthy-deadline", "15m", "roll back a robot that has not passed its trial within this time")
	f.StringVar(&k.silenceDeadline, "silence-deadline", "30m", "count a robot as failed if it stops reporting for this time during its update; must exceed --healthy-deadline")
	f.StringVar(&k.onSilence, "on-silence", "auto", "action when a robot stops reporting during its update: hold (wait until it returns), fail (after --silence-deadline), or auto (hold if the swarm expects power cuts)")
	f.StringVar(&k.installDeadline, "install-deadline", "2h", "defer a robot to a later batch if it is not ready to update within this time")
	f.StringVar(&k.prefetch, "prefetch", "next", "robots that may download ahead of their update: stage (the current stage), next (also the next stage) or all")
	f.StringVar(&k.maxRate, "max-rate", "", "limit each node's image uploads and downloads during the rollout: a `RATE` such as 200KiB/s, or up=RATE,down=RATE,peer=RATE")
	f.StringVar(&k.onlyWhen, "only-when", "", "download only while a robot meets all of the listed conditions: charging, still, idle")
	f.StringVar(&k.window, "window", "", "activate the release only at these times, such as \"Mon-Fri 22:00-05:00 Europe/Berlin\"; downloads and rollbacks do not wait")
	f.StringVar(&k.expires, "expires", "14d", "time after which the plan expires and no further updates start")
	f.StringVar(&k.lease, "lease", "0s", "time for which the rollout continues without contact with the operator; 0s means until the plan expires")
	f.StringVar(&k.onLost, "on-operator-lost", "finish", "action when --lease expires: advance, hold, or finish (complete the stage, then hold)")
	f.StringVar(&k.onCanaryFail, "on-canary-fail", "rollback", "action when the canary stage fails: rollback or hold")
	f.StringVar(&k.onWaveFail, "on-wave-fail", "hold", "action when a wave fails: rollback or hold")
	f.StringVar(&k.holdAfter, "hold-after", "", "hold the rollout for approval after this stage: canary or wave")
	f.BoolVar(&k.sim, "sim", false, "require a signed simulation result before any robot updates")
	f.BoolVar(&k.benchResult, "bench-result", false, "require a signed bench test result, from robots with the label role=hil or from an external test bench")
	f.StringVar(&k.waived, "waived", "", "reason for skipping the simulation or bench test, recorded in the plan")
	f.BoolVar(&k.AllowBlocked, "allow-blocked", false, "roll out a release that is blocked after a rollback (requires --reason)")
	f.StringVar(&k.Reason, "reason", "", "reason for the rollout, recorded in the plan")
	k.Demand.Define(cmd)
	cli.AliasFlags(cmd, map[string]string{
		"bench": "quick", "watch": "soak", "wave-watch": "wave-soak", "final-watch": "final-soak", "watch-in-use": "soak-in-use",
		"exposure": "robot-hours", "hil": "bench-result", "despite-quarantine": "allow-blocked",
	})
}

// Plan returns the plan that the flags request, without a release or robots.
func (k *Flags) Plan(now time.Time) (*rollout.Plan, error) {
	p := rollout.DefaultPlan()
	k.moveSoakMetrics() // for --soak on the command line
	if err := k.LoadFile(k.File); err != nil {
		return nil, err
	}
	k.moveSoakMetrics() // for soak in the plan file
	r := &reader{err: k.preset(), lines: k.lines}
	if f := k.Cmd.Flags(); k.together != "" { // download early, and allow time for the whole group to become ready
		if !f.Changed("prefetch") {
			k.prefetch = "all"
		}
		if !f.Changed("install-deadline") && !k.quick {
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
	p.CanaryGate.SoakSeconds, p.CanaryGate.MaxFailures = r.seconds("--soak", k.soak), k.canaryFailures
	p.CanaryGate.ExposureSeconds = uint64(r.robotHours(k.robotHours))
	if f := k.Cmd.Flags(); f.Changed("soak") && !f.Changed("robot-hours") && !k.quick {
		p.CanaryGate.ExposureSeconds = 10 * uint64(p.CanaryGate.SoakSeconds)
		if k.isIntermittent() {
			p.CanaryGate.ExposureSeconds = 0
		}
	}
	p.WaveGate.SoakSeconds, p.SoakGate.SoakSeconds = r.seconds("--wave-soak", k.waveSoak), r.seconds("--final-soak", k.finalSoak)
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
	p.CanaryGate.OnFail, p.WaveGate.OnFail = r.onFail("--on-canary-fail", k.onCanaryFail), r.onFail("--on-wave-fail", k.onWaveFail)
	k.OnSilence = choose(r, "--on-silence", k.onSilence, map[string]operator.Silence{"auto": operator.SilenceDefault, "fail": operator.SilenceFails, "hold": operator.SilenceHolds})
	r.holdAfter(&p, k.holdAfter)
	for _, f := range k.floors {
		p.Floors = append(p.Floors, r.floors(f)...)
	}
	p.Limit(r.transfer(k.maxRate, k.onlyWhen))
	p.Restrict(r.updateWindow(k.window, k.Cmd.Flags().Changed("window"), now))
	p.Watch(r.metrics(k.Metrics))
	p.Sim, p.HIL, p.Waived, p.DespiteQuarantine = k.sim, k.benchResult, k.waived, k.AllowBlocked
	p.Reason = cmp.Or(k.BenchReason, legacy.OperatorText(k.Reason))
	p.Created = now.Unix()
	p.Expires = p.Created + int64(r.seconds("--expires", k.expires))
	if _, err := rand.Read(p.Seed[:]); err != nil {
		return nil, fmt.Errorf("generate the plan's random seed: %w", err)
	}
	return &p, r.err
}
