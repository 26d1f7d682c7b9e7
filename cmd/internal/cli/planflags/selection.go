package planflags

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/cmd/internal/cli/releasebuild"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// selectionFlags are the flags that select the robots of a plan.
type selectionFlags struct {
	operator.Selection // complete after parse

	Requires       *releasebuild.Requirements // capabilities that the robots' drivers must have
	only, together string
}

func (w *selectionFlags) flags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&w.only, "only", "", "update only these robots: a label (site=north) or names (r03,r11); the others keep their release until a later rollout includes them")
	f.StringVar(&w.together, "together", "", "update these robots last and simultaneously, once all of them are ready: a label (site=hall-1) or names")
	f.BoolVar(&w.Replace, "replace", false, "replace the component's rollout in progress; its canaries get this release first")
	f.BoolVar(&w.InUse, "soak-in-use", false, "count soak time only while a robot is working: its update lock is locked or, if it has no lock, it does not report charging")
}

// parse parses the flags into robot selectors. canary is the value of --canary, which is ignored
// here if it is a percentage instead of a selector.
func (w *selectionFlags) parse(r *reader, canary string) {
	if isShare(canary) {
		canary = ""
	}
	w.Only, w.Together, w.Canaries = r.selector("--only", w.only), r.selector("--together", w.together), r.selector("--canary", canary)
}

// checkGiven rejects a selector flag that was given without a value, as by an unset shell variable.
func (w *selectionFlags) checkGiven(r *reader, f *pflag.FlagSet) {
	for _, name := range []string{"only", "together"} {
		if flag := f.Lookup(name); flag.Changed && flag.Value.String() == "" {
			r.fail("--"+name, "(empty): specify robot names (r03,r11) or a label (site=north), or omit the flag")
		}
	}
}

// CheckSigned rejects the flags that select robots or times. They cannot change a plan that is signed.
func (k *Flags) CheckSigned() error {
	for _, name := range []string{"only", "together", "canary", "floor", "window", "on-silence"} {
		if k.Cmd.Flags().Changed(name) {
			return problem.New(api.Usage, "sign a new plan: starling rollout plan RELEASE --"+name+" VALUE -o FILE",
				"--%s cannot change a signed plan", name)
		}
	}
	return nil
}

func (r *reader) selector(flag, text string) operator.Selector {
	s, err := operator.ParseSelector(text)
	r.failParse(flag, err, "")
	return s
}

// isShare reports whether text is meant as a percentage, even if it lacks the percent sign.
func isShare(text string) bool {
	_, err := strconv.ParseFloat(text, 64) // not human.Number: 1,2 names two robots
	return err == nil || strings.ContainsAny(text, "%％") && !strings.Contains(text, "=")
}
