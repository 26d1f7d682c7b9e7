package assign

import (
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/update"
)

// choices lists the alternatives for each part of a world.
var choices = [][]string{
	{"", "swarm frozen", "swarm alarm", "swarm unwritable"},
	{
		"order app active=2", "order app active=3", "order app active=2 selected=3", "order app active=1 blocked=2",
		"order app active=1 blocked=2,3 selected=3", "order app active=2 blocked=2", "order app active=2 blocked=4",
		"order app active=3\nrelease app version=3 withdrawn",
	},
	{"order settings active=2", "order settings active=3", "order settings active=1 blocked=2", "order settings active=3\nrelease settings version=3 unavailable"},
	{
		"", "rollout app release=4 from=2", "rollout app release=4 from=2 open", "rollout app release=4 from=2 open held",
		"rollout app release=4 from=2 open carries=3", "rollout settings release=3 from=2", "rollout settings release=3 from=2 open",
		"rollout settings release=3 from=2 open held", "rollout settings release=4 from=3 rolling-back",
	},
	{
		"robot app", "robot app runs=2", "robot app runs=2 pinned", "robot app runs=2 failed=1", "robot app runs=2 failed=3",
		"robot app runs=2 failed=3 by-hand", "robot app runs=2 phase=trial release=3",
	},
	{"robot settings runs=2", "robot settings runs=2 staged=3", "robot settings runs=2 staged=1", "robot settings runs=2 staged=3 pinned", "robot settings runs=2 staged=3 failed=3"},
}

// product returns each text that has one alternative of every part.
func product(parts [][]string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if len(parts) == 0 {
			yield("")
			return
		}
		for rest := range product(parts[1:]) {
			for _, first := range parts[0] {
				if !yield(first + "\n" + rest) {
					return
				}
			}
		}
	}
}

// A result is the final assignment of one component in a world.
type result struct {
	*world
	c *Component
	Assignment
	wanted   update.Wanted
	switches bool
}

func (r result) blocked() bool {
	return r.Order.Quarantined(r.c.Runs.Digest) && r.Order.Component(r.c.Name).Active != r.c.Runs
}

// properties maps the statement of each property to a function that returns its premise and its conclusion.
var properties = map[string]func(result) (premise, holds bool){
	"under a freeze, a robot only leaves blocked releases": func(r result) (bool, bool) {
		return r.Halted && r.switches, r.blocked() && r.wanted.Kind == update.Revert
	},
	"a freeze needs no document and no write": func(r result) (bool, bool) {
		return r.Halted && !r.blocked(), len(r.steps)+len(r.Releases)+len(r.Plans) == 0 && !r.Undecided()
	},
	"during an alarm, nothing switches": func(r result) (bool, bool) {
		_, back := r.Event.(update.Back)
		return r.Alarm != "", !r.switches && !back
	},
	"no robot downloads a blocked or withdrawn release": func(r result) (bool, bool) {
		d := r.wanted.Release.Digest
		return !d.IsZero(), !r.Order.Quarantined(d) && !r.world.Withdrawn(d)
	},
	"a pinned component only leaves a blocked release": func(r result) (bool, bool) {
		return r.c.Pin != nil && r.switches, r.blocked() && r.wanted.Kind == update.Revert
	},
	"only a rollback installs an older release": func(r result) (bool, bool) {
		return r.switches && r.wanted.Release.Counter < r.c.Runs.Counter, r.blocked()
	},
	"a program leaves a blocked release despite pins, freezes, full disks and unavailable settings": func(r result) (bool, bool) {
		premise := r.c.Name == "app" && r.blocked() && r.Alarm == "" && r.c.Phase == member.Committed && !r.Order.Quarantined(r.Settings.Runs.Digest)
		return premise, r.switches && r.wanted.Kind == update.Revert
	},
	"a rollout's release is installed only in an open batch": func(r result) (bool, bool) {
		o := r.Order.Rollout
		return r.switches && r.wanted.Release.Version == "4", o != nil && o.Open.Has(int(me)) && o.Status == order.Running
	},
	"a program starts with new settings only if their rollout permits it": func(r result) (bool, bool) {
		s, _ := r.c.Pairs.Overrides.Lookup(r.wanted.Release.Digest, r.Settings.Linked)
		permitted := r.Order.Rollout != nil && r.plan.Settings == s.Release || r.Course(r.Settings.Standing).Switches()
		return r.switches && r.wanted.Paired && s.Release.Counter > r.Settings.Runs.Counter, permitted
	},
	"before a forward switch to other values, the values of both releases are stored": func(r result) (bool, bool) {
		to, forward := r.c.Pairs.Overrides.Lookup(r.wanted.Release.Digest, r.Settings.Linked)
		from, back := r.c.Pairs.Overrides.Lookup(r.c.Runs.Digest, to.Document)
		return r.switches && r.wanted.Paired && r.wanted.Kind != update.Revert && r.c.Installed, forward && back && from.Release == r.Settings.Runs
	},
	"other members predict every switch": func(r result) (bool, bool) {
		c := r.Course(r.c.Standing)
		return r.switches, c.Switches() && c.Release == r.wanted.Release
	},
	"a predicted switch of a program happens, or the rule names the obstacle": func(r result) (bool, bool) {
		c := r.Course(r.c.Standing)
		return r.c.Name == "app" && c.Switches() && !r.switches, r.Rule != c.Rule
	},
}

func TestPropertiesHoldInAllSmallWorlds(t *testing.T) {
	reached := map[string]int{}
	for text := range product(choices) {
		w := newWorld(t, text)
		var all []result
		for _, c := range w.components() {
			w.steps = nil
			r := result{world: w, c: c, Assignment: w.settle(c.Name)}
			r.wanted, _ = r.Event.(update.Wanted)
			_, r.switches = switches(r.Event)
			for statement, property := range properties {
				if premise, holds := property(r); premise && !holds {
					t.Fatalf("violated: %s\n%s%s: %s: %s", statement, text, c.Name, r.Rule, describeEvent(r.Assignment))
				} else if premise {
					reached[statement]++
				}
			}
			all = append(all, r)
		}
		if program, settings := all[0], all[1]; program.switches && program.wanted.Paired && program.c.Installed && !w.Unwritable {
			require.False(t, settings.switches, "the settings must wait for the program that leads a joint switch:\n%s", text)
		}
	}
	for statement := range properties {
		require.NotZero(t, reached[statement], statement)
	}
}
