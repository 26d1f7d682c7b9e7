package planflags

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/flagrules"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/consensus/window"
)

// A reader parses flag values and keeps the first error.
type reader struct {
	err   error
	lines map[string]string // the position in the plan file, by flag name without dashes
}

func (r *reader) failValue(flag, text, want string) {
	r.fail(flag, fmt.Sprintf("%q: expected %s", text, want))
}

// failParse records err if it is a parse error from package human. want describes the expected
// format; if it is empty, the description in err is used.
func (r *reader) failParse(flag string, err error, want string) {
	if e, ok := errors.AsType[*human.Error](err); ok {
		r.fail(flag, fmt.Sprintf("%q: the value %s; expected %s", e.Text, e.Why, cmp.Or(want, e.Write)))
	}
}

func (r *reader) fail(flag, text string) {
	if r.err != nil {
		return
	}
	text = "invalid " + flag + " " + text
	if line := r.lines[strings.TrimPrefix(flag, "--")]; line != "" {
		text = line + ": " + text
	}
	r.err = problem.Usage(text)
}

func (r *reader) seconds(flag, text string) uint32 {
	d, err := human.Duration(text)
	if err != nil {
		r.failParse(flag, err, "")
		return 0
	}
	s := math.Ceil(d.Seconds())
	if d < 0 || s > math.MaxUint32 {
		r.failValue(flag, text, "a duration such as 90s, 2h or 14d")
		return 0
	}
	return uint32(s)
}

// robotHours parses a number of hours or a duration, and returns seconds.
func (r *reader) robotHours(text string) uint32 {
	if number := human.Trim(text); strings.Trim(number, "0123456789.,") == "" && number != "" {
		text = number + "h"
	}
	return r.seconds("--robot-hours", text)
}

// permille parses a percentage such as "5%" or "2.5 %".
func (r *reader) permille(flag, text string) uint16 {
	v, err := human.Percentage(text)
	if err != nil {
		r.failParse(flag, err, "")
		return 0
	}
	tenths := math.Round(v * 10)
	if v < 0 || v > 100 || math.Abs(tenths-v*10) > 1e-9 {
		r.failValue(flag, text, "a percentage from 0% to 100%, with at most one decimal place")
		return 0
	}
	return uint16(tenths)
}

// waves parses percentages separated by commas, or by semicolons if they contain decimal commas.
func (r *reader) waves(text string) (out []uint16) {
	between := ","
	if strings.Contains(text, ";") {
		between = ";"
	}
	shares := strings.Split(text, between)
	for i, w := range shares {
		if i+1 < len(shares) && human.Trim(w) != "" && !strings.Contains(w, "%") {
			r.failValue("--waves", text, fmt.Sprintf("a %% sign after each percentage, and a point for decimals: %s%%,%s or %[1]s.%[2]s", human.Trim(w), human.Trim(shares[i+1])))
		}
		out = append(out, r.permille("--waves", w))
	}
	return out
}

// batch parses a percentage or a number of robots.
func (r *reader) batch(p *rollout.Plan, text string) {
	if strings.Contains(human.Trim(text), "%") {
		p.BatchPermille = r.permille("--batch", text)
		return
	}
	n, err := strconv.ParseUint(human.Trim(text), 10, 16)
	if err != nil || n == 0 {
		r.failValue("--batch", text, "a percentage such as 25%, or a number of robots above 0")
		return
	}
	p.BatchPermille, p.BatchMax = 0, uint16(n)
}

// listItem matches one item of a comma-separated list, including a decimal comma: up=1,5MiB.
var listItem = regexp.MustCompile(`(=\s*[+-]?\d+,\d{1,2} ?[%\pL]|[^,])*`)

func splitList(text string) []string { return listItem.FindAllString(text, -1) }

// floorEnd matches the count and the comma that end one item of --floor, such as ":2," in
// "role=fire:2,site=yard:1".
var floorEnd = regexp.MustCompile(`(:\s*\d+)\s*,`)

// floors parses the value of --floor, such as "role=fire:2" or "role=fire:2,site=yard:1". Each item
// is the minimum number of robots with that label that must stay in service.
func (r *reader) floors(text string) (out []rollout.Floor) {
	for floor := range strings.SplitSeq(floorEnd.ReplaceAllString(human.Trim(text), "$1\n"), "\n") {
		colon := strings.LastIndex(floor, ":")
		label, count := floor[:max(colon, 0)], floor[colon+1:] // without a colon, the label is missing
		least, badCount := strconv.ParseUint(strings.TrimSpace(count), 10, 16)
		labels, err := human.Labels(label)
		if badCount != nil || err != nil || len(labels) != 1 || slices.Contains(slices.Collect(maps.Values(labels)), "") {
			r.failValue("--floor", text, "LABEL=VALUE:N, such as role=fire:2, with one label for each count; put a value with a comma in double quotes")
			return nil
		}
		for key, value := range labels {
			out = append(out, rollout.Floor{Label: key, Value: value, MinAvailable: uint16(least)})
		}
	}
	return out
}

func choose[T any](r *reader, flag, text string, from map[string]T) T {
	v, ok := from[human.Word(text)]
	if !ok {
		r.failValue(flag, text, "one of "+strings.Join(slices.Sorted(maps.Keys(from)), ", "))
	}
	return v
}

// checkWaves returns an error unless the waves increase strictly up to 100 % and their number is
// within the limit. flag is the value of --waves, for errors.
func checkWaves(flag string, waves []uint16) error {
	var last uint16
	for _, w := range waves {
		if w <= last {
			return problem.Usage(fmt.Sprintf("invalid --waves %q: percentages are cumulative and must increase: %s cannot follow %s", flag, cli.FormatPermille(int(w)), cli.FormatPermille(int(last))))
		}
		last = w
	}
	if last != 1000 {
		return problem.Usage(fmt.Sprintf("invalid --waves %q: the last wave must reach 100%%, or %s of the robots would never get the release", flag, cli.FormatPermille(1000-int(last))))
	}
	if len(waves) > rollout.MaxWaves {
		return problem.Usage(fmt.Sprintf("invalid --waves %q: %d waves, the limit is %d", flag, len(waves), rollout.MaxWaves))
	}
	return nil
}

// updateWindow parses --window. An empty value is an error if the flag was given, because an unset
// shell variable must not update robots at any time.
func (r *reader) updateWindow(text string, given bool, now time.Time) window.Window {
	if !given {
		return window.Window{}
	}
	w, err := window.Parse(text, now)
	r.failParse("--window", err, "")
	return w
}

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

const (
	rateWant = "a rate such as 200KiB/s, of at least 4KiB/s, or one rate per direction: up=200KiB/s,down=1MiB/s,peer=50KiB/s"
	whenWant = "a comma-separated list of charging, still and idle"
)

// transfer parses --max-rate and --only-when.
func (r *reader) transfer(maxRate, onlyWhen string) (t rollout.Transfer) {
	if maxRate != "" && !strings.Contains(maxRate, "=") {
		t.UpBytesPerSec = r.rate(maxRate, maxRate)
		t.DownBytesPerSec = t.UpBytesPerSec
	} else if maxRate != "" {
		ways := map[string]*int64{"up": &t.UpBytesPerSec, "down": &t.DownBytesPerSec, "peer": &t.PeerBytesPerSec}
		for _, part := range splitList(maxRate) {
			way, rate, _ := strings.Cut(part, "=")
			to := ways[human.Word(way)]
			if to == nil || *to != 0 {
				r.failValue("--max-rate", maxRate, rateWant)
				return t
			}
			*to = r.rate(maxRate, rate)
		}
	}
	if onlyWhen != "" {
		var err error
		if t.OnlyWhen, err = rollout.ConditionsOf(lists.Map(strings.Split(onlyWhen, ","), human.Word)); err != nil {
			r.failValue("--only-when", onlyWhen, whenWant)
		}
	}
	return t
}

// rate parses a rate such as "200KiB/s", in which "/s" is optional. The parameter part holds the
// rate. The parameter text holds the whole flag value, for error messages.
func (r *reader) rate(text, part string) int64 {
	n, err := human.Rate(part)
	if err = cmp.Or(err, human.MissingUnit(part, rollout.MinRateBytesPerSec)); err != nil {
		r.failParse("--max-rate", err, rateWant)
	} else if n < rollout.MinRateBytesPerSec {
		r.failValue("--max-rate", text, rateWant)
		return 0
	}
	return n
}

// TransferWarning returns a warning if --only-when names conditions that the robots' applications
// must report. Otherwise it returns "".
func TransferWarning(p *rollout.Plan) string {
	said := slices.DeleteFunc(p.Transfer.OnlyWhen.Names(), func(name string) bool { return name == "idle" })
	if len(said) == 0 {
		return ""
	}
	return fmt.Sprintf("a robot downloads only after its program reports that it is %s (starling condition set); otherwise the robot is deferred after %s (--install-deadline)",
		strings.Join(said, " and "), human.FormatDuration(time.Duration(p.InstallDeadlineSeconds)*time.Second))
}
