package planflags

import (
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

// benchDefaults are the flag defaults with --bench. The plan has the same stages as in production,
// but each is as short as possible: six robots update in about three minutes.
var benchDefaults = map[string]string{
	"watch": "1m", "robot-hours": "0", "wave-watch": "10s", "final-watch": "10s",
	"min-healthy": "10s", "healthy-deadline": "3m", "silence-deadline": "5m", "install-deadline": "10m",
}

// carefulDefaults are the flag defaults with --careful, for robots that a bad release could damage
// or that are hard to reach. Canaries soak for a working day, and the rollout then waits for
// approval.
var carefulDefaults = map[string]string{
	"canary-min": "2", "watch": "12h", "robot-hours": "48", "hold-after": "canary",
	"waves": "5%,10%,25%,50%,100%", "batch": "10%", "wave-watch": "4h", "final-watch": "72h", "expires": "30d",
}

// preset applies the defaults of --bench or --careful to the flags that were not set.
func (k *Flags) preset() error {
	defaults := map[string]string{}
	switch {
	case k.bench && k.careful:
		return problem.Usage("--bench is for tries and --careful for the field: want one of them")
	case k.bench:
		defaults = benchDefaults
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

// NotePreset explains --bench or --careful, if one is set.
func NotePreset(c *cli.Env, k *Flags) {
	switch {
	case k.bench:
		c.Note("--bench: the first robot is watched for %s and not for hours; that shows whether the release starts, not whether it lasts. In the field leave it out.", k.watch)
	case k.careful:
		c.Note("--careful: canaries are watched for %s each, then it waits for your word: starling rollout resume; %s of the robots switch at once", k.watch, k.batch)
	}
}

// Preset returns the default flags with a preset: "bench", "careful", or empty for none.
func Preset(preset string) *Flags {
	k := &Flags{}
	k.Define(&cobra.Command{})
	k.bench, k.careful = preset == "bench", preset == "careful"
	return k
}
