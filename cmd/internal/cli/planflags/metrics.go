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

// watchFlag is --watch, which takes how long canaries are watched, and what of them: 30m, path_error_m.
type watchFlag struct {
	time    *string
	metrics []string
	timed   bool         // a time was among what it was told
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
			w.metrics = append(w.metrics, part) // no time either: what is wrong with the name is said later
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

// sortWatch hands the metrics that --watch was told to --metrics. If it was told nothing else, its time
// is still for a file or a preset to say.
func (k *Flags) sortWatch() {
	f, w := k.Cmd.Flags(), &k.watched
	if len(w.metrics) == 0 {
		return
	}
	f.Lookup("watch").Changed = w.timed
	k.Metrics = strings.Trim(k.Metrics+","+strings.Join(w.metrics, ","), ",")
	w.metrics = nil
	f.Lookup("metrics").Changed = true
}

// metrics reads what a plan watches.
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
