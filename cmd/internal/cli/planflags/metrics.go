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

// watchFlag is the value of --watch, which takes the canaries' soak time and the metrics to watch,
// such as "30m,path_error_m".
type watchFlag struct {
	time    *string
	metrics []string
	timed   bool         // a soak time was given
	warn    func(string) // reports a replaced time; may be nil
}

func (w *watchFlag) String() string { return *w.time }
func (w *watchFlag) Type() string   { return "string" }

func (w *watchFlag) Set(text string) error {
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
			w.warn(flagrules.Replaced("watch", *w.time, later))
		}
		*w.time, w.timed = later, true
	}
	return nil
}

// moveWatchMetrics moves the metrics given with --watch to --metrics. If --watch included no soak
// time, moveWatchMetrics marks --watch as unset, so that a plan file or a preset can still supply
// the soak time.
func (k *Flags) moveWatchMetrics() {
	f, w := k.Cmd.Flags(), &k.watched
	if len(w.metrics) == 0 {
		return
	}
	f.Lookup("watch").Changed = w.timed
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
			r.err = problem.Usage(fmt.Sprintf("%s: %v", cmp.Or(r.lines["metrics"], r.lines["watch"], "--metrics or --watch"), err))
		}
		out = append(out, w)
	}
	return out
}
