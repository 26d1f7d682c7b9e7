package planflags

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
)

// soakFlag is the value of --soak: the canaries' soak time. For compatibility it also accepts
// metrics, as in "30m,path_error_m".
type soakFlag struct {
	time    *string
	metrics []string
	timed   bool         // a soak time was given
	warn    func(string) // reports a replaced time; may be nil
}

func (w *soakFlag) String() string { return *w.time }
func (w *soakFlag) Type() string   { return "string" }

func (w *soakFlag) Set(text string) error {
	var rest []string
	for _, part := range splitList(text) {
		if name, _, _ := strings.Cut(part, "="); rollout.CheckMetricName(strings.TrimSpace(name)) == nil {
			w.metrics = append(w.metrics, part)
		} else if t := strings.TrimSpace(part); len(t) > 2 && unicode.IsLetter(rune(t[0])) && strings.ContainsAny(t, "-./") {
			w.metrics = append(w.metrics, part) // not a duration either; the invalid name is reported later
		} else {
			rest = append(rest, part)
		}
	}
	if rest != nil {
		later := strings.Join(rest, ",")
		if w.timed && w.warn != nil && later != *w.time {
			w.warn(flagrules.Replaced("soak", *w.time, later))
		}
		*w.time, w.timed = later, true
	}
	return nil
}

// moveSoakMetrics moves the metrics given with --soak to --metrics. If --soak included no soak
// time, moveSoakMetrics marks --soak as unset, so that a plan file or a preset can still supply
// the soak time.
func (k *Flags) moveSoakMetrics() {
	f, w := k.Cmd.Flags(), &k.soakValue
	if len(w.metrics) == 0 {
		return
	}
	f.Lookup("soak").Changed = w.timed
	k.Metrics = strings.Trim(k.Metrics+","+strings.Join(w.metrics, ","), ",")
	w.metrics = nil
	f.Lookup("metrics").Changed = true
}

// metrics parses the list of metrics that a plan watches.
func (r *reader) metrics(text string) (out []rollout.Watch) {
	for _, part := range splitList(text) {
		if strings.TrimSpace(part) == "" {
			continue
		}
		w, err := rollout.ParseWatch(strings.TrimSpace(part))
		if err != nil && r.err == nil {
			r.err = problem.Usage(fmt.Sprintf("%s: %v", cmp.Or(r.lines["metrics"], r.lines["soak"], "invalid --metrics"), err))
		}
		out = append(out, w)
	}
	return out
}
