package assign

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/node/update"
)

// Each case of the scripts describes a world, and shows the driver's steps and each component's rule and event.
// With the argument "pairs", it also shows what the first program has stored about its last offer.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			w := newWorld(t, d.Input)
			var out strings.Builder
			for _, c := range w.components() {
				a := w.settle(c.Name)
				for _, step := range w.steps {
					fmt.Fprintf(&out, "(%s)\n", step)
				}
				w.steps = nil
				fmt.Fprintf(&out, "%s: %s: %s\n", c.Name, a.Rule, describeEvent(a))
			}
			if d.HasArg("pairs") {
				out.WriteString(describePairs(w.Programs[0]))
			}
			return out.String()
		})
	})
}

// A robot retries a failed release only for a rollout that is related to it.
func TestWhichRolloutIsRelatedToATarget(t *testing.T) {
	for text, related := range map[string]bool{
		"order app active=1 \n rollout app release=2 from=1 open \n robot app runs=1":                    true,
		"order app active=1 \n rollout app release=2 from=1 rolling-back \n robot app runs=2":            true,
		"order app active=1 selected=3 \n rollout app release=2 from=1 \n robot app runs=2":              false,
		"order app active=1 selected=3 \n rollout app release=3 from=1 only=others \n robot app runs=2":  false,
		"order app active=1 blocked=2 \n rollout app release=3 from=1 \n robot app runs=2":               false,
		"order app active=2 \n order maps active=1 \n rollout maps release=2 from=1 \n robot app runs=1": false,
	} {
		w, ok := newWorld(t, text).settle("app").Event.(update.Wanted)
		require.True(t, ok, text)
		require.Equal(t, related, !w.Unrelated, text)
	}
}

func TestWhichPlanSetsTheUpdateWindow(t *testing.T) {
	for _, c := range []struct {
		name, text string
		status     order.Status
		applies    bool
	}{
		{"in the rollout", "order app active=1 \n rollout app release=2 from=1 open \n robot app runs=1", order.Running, true},
		{"catch-up during a rollout", "order app active=2 \n rollout app release=3 from=2 \n robot app runs=1", order.Held, true},
		{"catch-up during a rollout for this robot", "order app active=2 \n rollout app release=3 from=2 only=me \n robot app runs=1", order.Running, true},
		{"catch-up during a rollout for others", "order app active=2 \n rollout app release=3 from=2 only=others \n robot app runs=1", order.Running, false},
		{"its selection, rolled out to others", "order app active=1 selected=3 \n rollout app release=3 from=1 only=others \n robot app runs=1", order.Finished, false},
		{"catch-up after its rollout", "order app active=2 \n rollout app release=2 from=1 \n robot app runs=1", order.Finished, true},
		{"catch-up after a failed rollout", "order app active=2 \n rollout app release=3 from=2 \n robot app runs=1", order.Reverted, false},
		{"other component", "order app active=2 \n order maps active=1 \n rollout maps release=2 from=1 \n robot app runs=1", order.Running, false},
		{"rollback", "order app active=1 blocked=2 \n rollout app release=2 from=1 \n robot app runs=2", order.RollingOff, false},
	} {
		w := newWorld(t, c.text)
		w.Order.Rollout.Status = c.status
		a := w.settle("app")
		require.IsType(t, update.Wanted{}, a.Event, c.name)
		require.Equal(t, c.applies, a.Window != nil, c.name)
	}
}

func describeEvent(a Assignment) string {
	switch e := a.Event.(type) {
	case update.Unwanted:
		return "no target (" + e.Reason + ")"
	case update.Back:
		if e.SkipPrevious {
			return "return to an empty slot"
		}
		return "return to the previous slot"
	case update.Wanted:
		text := "download " + e.Release.Version
		if _, now := switches(e); now && a.Rule == FailedHere {
			text = "offer " + e.Release.Version
		} else if now {
			text = "switch to " + e.Release.Version
		} else if e.Variant == nil {
			text = "cannot install " + e.Release.Version
		}
		if e.Unconfigured && e.Waits == "" {
			text += " without staging it"
		}
		if e.Paired {
			text += " with other values"
		}
		if e.MinHealthy > 0 {
			text += ", trial " + e.MinHealthy.String()
		}
		if e.Waits != "" {
			text += " (" + cause.DescribeRobot(e.WaitCause()) + ")"
		}
		return text
	}
	return cmp.Or(a.Reason, "no event")
}

func TestEveryRuleHasAScriptAndIsDocumented(t *testing.T) {
	read := func(paths ...string) (all string) {
		for _, path := range paths {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			all += string(data)
		}
		return all
	}
	scripts, design := read("testdata/releases", "testdata/settings", "testdata/manual"), read("../../../ARCHITECTURE.md")
	rules := regexp.MustCompile(`Rule = "(\w+)"`).FindAllStringSubmatch(read("doc.go"), -1)
	require.NotEmpty(t, rules)
	for _, rule := range rules {
		require.True(t, strings.Contains(scripts, ": "+rule[1]+": "), "no script shows %s", rule[1])
		require.True(t, strings.Contains(design, "`"+rule[1]+"`"), "ARCHITECTURE.md does not list %s", rule[1])
	}
}
