package planflags

import (
	"maps"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
)

// repeatRules lists the flags for which a later value does not simply replace an earlier one.
var repeatRules = map[string]flagrules.Rule{
	"canary":             repeatedCanary,
	"max-rate":           repeatedRate,
	"waves":              repeatedWaves,
	"metrics":            flagrules.Always(flagrules.Join),
	"only-when":          flagrules.Always(flagrules.Join),
	"require-provenance": flagrules.Always(flagrules.Pass),
	"requires":           flagrules.Always(flagrules.Pass),

	// A user who repeats one of these expects both values to count.
	"hold-after": flagrules.Always(flagrules.Refuse),
	"only":       flagrules.Always(flagrules.Refuse),
	"plan":       flagrules.Always(flagrules.Refuse),
	"together":   flagrules.Always(flagrules.Refuse),
	"window":     flagrules.Always(flagrules.Refuse),
}

// ApplyRepeatRules defines what happens if a flag of cmd is repeated. The parameter once lists
// flags for which a repetition is an error.
func ApplyRepeatRules(cmd *cobra.Command, once []string, warn func(string)) {
	rules := maps.Clone(repeatRules)
	for _, name := range once {
		rules[name] = flagrules.Always(flagrules.Refuse)
	}
	if f := cmd.Flags().Lookup("soak"); f != nil {
		if w, ok := f.Value.(*soakFlag); ok { // its metrics accumulate, and its time is replaced
			w.warn = warn
			rules["soak"] = flagrules.Always(flagrules.Pass)
		}
	}
	for _, name := range []string{"plan", "to"} { // the default would affect other robots or releases
		flagrules.RequireValue(cmd.Flags().Lookup(name))
	}
	flagrules.Apply(cmd.Flags(), rules, warn)
	flagrules.Apply(cmd.PersistentFlags(), rules, warn)
}

// repeatedCanary is the rule for a repeated --canary flag. It joins lists of robot names. It
// rejects two label selectors, because their combination could mean either "and" or "or".
func repeatedCanary(earlier, later string) flagrules.Action {
	switch {
	case isShare(earlier):
		return flagrules.Replace
	case isShare(later), strings.Contains(earlier+later, "="):
		return flagrules.Refuse
	}
	return flagrules.Join
}

// repeatedRate is the rule for a repeated --max-rate flag. If both values name a direction, they
// are joined. If neither does, the later value replaces the earlier value. A mix of both forms is
// an error.
func repeatedRate(earlier, later string) flagrules.Action {
	switch directed := strings.Contains(earlier, "="); {
	case directed != strings.Contains(later, "="):
		return flagrules.Refuse
	case directed:
		return flagrules.Join
	}
	return flagrules.Replace
}

// repeatedWaves is the rule for a repeated --waves flag. Later waves are appended until the list
// reaches 100%, after which no wave can follow.
func repeatedWaves(earlier, _ string) flagrules.Action {
	last := earlier[strings.LastIndexAny(earlier, ",;")+1:]
	if percent, err := human.Percentage(last); err == nil && percent == 100 {
		return flagrules.Replace
	}
	return flagrules.Join
}
