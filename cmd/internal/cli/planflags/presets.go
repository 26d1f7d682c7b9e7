package planflags

import (
	"maps"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/operator"
)

// quickDefaults are the flag defaults with --quick. The plan has the same stages as in production,
// but each is as short as possible: six robots update in about three minutes.
var quickDefaults = map[string]string{
	"soak": "1m", "robot-hours": "0", "wave-soak": "10s", "final-soak": "10s",
	"min-healthy": "10s", "healthy-deadline": "3m", "silence-deadline": "5m", "install-deadline": "10m",
}

// carefulDefaults are the flag defaults with --careful, for robots that a bad release could damage
// or that are hard to reach. Canaries soak for a working day, and the rollout then waits for
// approval.
var carefulDefaults = map[string]string{
	"canary-min": "2", "soak": "12h", "robot-hours": "48", "hold-after": "canary",
	"waves": "5%,10%,25%,50%,100%", "batch": "10%", "wave-soak": "4h", "final-soak": "72h", "expires": "30d",
}

// intermittentDefaults are the flag defaults in a swarm that expects power cuts. They suit robots that
// are on for about ten minutes a day: a wave passes within one such period, and the canaries in two.
var intermittentDefaults = map[string]string{
	"soak": "15m", "robot-hours": "0", "wave-soak": "3m", "final-soak": "15m", "expires": "30d",
}

// PlanFor returns the plan that the flags request, with the defaults and the time that suit the swarm.
func (k *Flags) PlanFor(c *cli.Env, v *operator.Operator) (*rollout.Plan, error) {
	now, err := cli.PlanTime(v, c)
	if err != nil {
		return nil, err
	}
	k.swarm = v.Status
	return k.Plan(now)
}

func (k *Flags) isIntermittent() bool {
	return k.swarm != nil && k.swarm.Order != nil && k.swarm.IntermittentPower
}

// preset applies the swarm's defaults and those of --quick, --careful and --together to the flags that
// were not set.
func (k *Flags) preset() error {
	defaults := map[string]string{}
	if k.isIntermittent() {
		maps.Copy(defaults, intermittentDefaults)
	}
	// Below IntermittentLevel, only deadlines keep a batch from waiting for an offline robot. From
	// RecoveryLevel on, a short install deadline is harmless, because a slow robot gets an extra turn.
	byDeadlines := k.isIntermittent() && k.swarm.Order.Level < rollout.IntermittentLevel && k.swarm.Order.Level >= rollout.RecoveryLevel
	if byDeadlines {
		defaults["soak"], defaults["final-soak"], defaults["silence-deadline"] = "5m", "3m", "2h"
	}
	switch {
	case k.quick && k.careful:
		return problem.Usage("--quick and --careful cannot be used together")
	case k.quick:
		maps.Copy(defaults, quickDefaults)
	case k.careful:
		maps.Copy(defaults, carefulDefaults)
	}
	if k.together != "" { // download early, and allow time for the whole group to become ready
		if defaults["prefetch"] = "all"; !k.quick {
			defaults["install-deadline"] = "24h"
		}
	} else if byDeadlines {
		defaults["install-deadline"] = "30s"
	}
	for name, value := range defaults {
		if f := k.Cmd.Flags().Lookup(name); !f.Changed {
			if err := f.Value.Set(value); err != nil {
				return err
			}
		}
	}
	return nil
}

// NotePreset explains --quick or --careful, if one is set.
func NotePreset(c *cli.Env, k *Flags) {
	switch {
	case k.quick:
		c.Note("Using --quick: canaries soak for only %s. This shows whether the release starts, not whether it is stable. Omit --quick in production.", k.soak)
	case k.careful:
		c.Note("Using --careful: canaries soak for %s, then the rollout is held until you run starling rollout resume. The batch size is %s.", k.soak, k.batch)
	}
}

// Preset returns the default flags with a preset: "quick" (or its former name "bench"), "careful", or
// empty for none.
func Preset(preset string) *Flags {
	k := &Flags{}
	k.Define(&cobra.Command{})
	k.quick, k.careful = preset == "quick" || preset == "bench", preset == "careful"
	return k
}
