package planflags

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/rollout"
)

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
		var names []string
		for _, name := range strings.Split(onlyWhen, ",") {
			names = append(names, human.Word(name))
		}
		var err error
		if t.OnlyWhen, err = rollout.ConditionsOf(names); err != nil {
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
