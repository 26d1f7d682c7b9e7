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

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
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
		label, count, _ := cutLast(floor, ":")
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

func cutLast(s, sep string) (before, after string, found bool) {
	if i := strings.LastIndex(s, sep); i >= 0 {
		return s[:i], s[i+len(sep):], true
	}
	return s, "", false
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
