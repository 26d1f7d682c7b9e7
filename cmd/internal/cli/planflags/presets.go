package planflags

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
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

// preset applies the defaults of --quick or --careful to the flags that were not set.
func (k *Flags) preset() error {
	defaults := map[string]string{}
	switch {
	case k.quick && k.careful:
		return problem.Usage("--quick and --careful cannot be used together")
	case k.quick:
		defaults = quickDefaults
	case k.careful:
		defaults = carefulDefaults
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
