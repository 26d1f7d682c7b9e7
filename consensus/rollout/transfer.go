package rollout

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

const (
	// MinRateBytesPerSec is the lowest rate limit that a plan may set. Below it, a node that
	// uploads to many peers would exceed their timeouts, and no download would progress.
	MinRateBytesPerSec = 4 << 10
)

// A Transfer limits image transfers while the plan's rollout is running or held. It can only
// tighten a machine's own configuration. It does not select network interfaces; that is a machine
// setting. The zero value limits nothing.
type Transfer struct {
	// Rate limits for image data on every machine that has the plan: total upload, total download,
	// and upload to a single member. 0 means unlimited.
	UpBytesPerSec   int64 `cbor:"0,keyasint" json:"up_bytes_per_sec"`
	DownBytesPerSec int64 `cbor:"1,keyasint" json:"down_bytes_per_sec"`
	PeerBytesPerSec int64 `cbor:"2,keyasint" json:"peer_bytes_per_sec"`
	// OnlyWhen lists the conditions that must all hold for a robot to download the plan's release.
	// It does not affect uploads.
	OnlyWhen Conditions `cbor:"3,keyasint" json:"only_when"`
}

// Conditions is a set of states of a robot.
type Conditions uint8

// The conditions that a Transfer can require. A robot that has no update lock (install.Gate) always
// counts as idle.
const (
	WhenCharging Conditions = 1 << iota
	WhenStill
	WhenIdle

	allConditions = WhenCharging | WhenStill | WhenIdle
)

// conditionNames are the names of the bits, from the lowest.
var conditionNames = [...]string{"charging", "still", "idle"}

// Names lists the conditions by name, in the order of their bits.
func (c Conditions) Names() []string {
	out := []string{}
	for i, name := range conditionNames {
		if c&(1<<i) != 0 {
			out = append(out, name)
		}
	}
	return out
}

// ConditionsOf parses condition names. An unknown or duplicate name is an error wrapping ErrPlan.
func ConditionsOf(names []string) (c Conditions, err error) {
	for _, name := range names {
		i := slices.Index(conditionNames[:], name)
		if i < 0 {
			return 0, fmt.Errorf("%w: unknown condition %q: expected one of %s", ErrPlan, name, strings.Join(conditionNames[:], ", "))
		}
		if c&(1<<i) != 0 {
			return 0, fmt.Errorf("%w: condition %s is listed twice", ErrPlan, name)
		}
		c |= 1 << i
	}
	return c, nil
}

// MarshalJSON encodes c as a list of names.
func (c Conditions) MarshalJSON() ([]byte, error) { return json.Marshal(c.Names()) }

// UnmarshalJSON is the inverse of MarshalJSON.
func (c *Conditions) UnmarshalJSON(data []byte) error {
	var names []string
	err := json.Unmarshal(data, &names)
	if err == nil {
		*c, err = ConditionsOf(names)
	}
	return err
}

// IsZero reports whether t limits nothing. A zero Transfer is omitted from the plan's encoding.
func (t Transfer) IsZero() bool { return t == Transfer{} }

// check reports each invalid value in t by calling the function bad.
func (t *Transfer) check(bad func(string, ...any)) {
	for _, r := range []struct {
		name string
		rate int64
	}{{"up", t.UpBytesPerSec}, {"down", t.DownBytesPerSec}, {"peer", t.PeerBytesPerSec}} {
		if r.rate != 0 && r.rate < MinRateBytesPerSec {
			bad("max_rate %s is %d bytes per second: expected 0 (unlimited) or at least %d", r.name, r.rate, MinRateBytesPerSec)
		}
	}
	if t.OnlyWhen&^allConditions != 0 {
		bad("only_when %#x: unknown condition", uint8(t.OnlyWhen))
	}
}

// Limit sets the plan's Transfer and updates its Format to match.
func (p *Plan) Limit(t Transfer) {
	p.Transfer = t
	p.Format = p.minFormat()
}

// String describes t, for example "at most 200 KiB/s up, downloading only when charging and still".
func (t Transfer) String() string {
	var out []string
	for _, r := range []struct {
		rate int64
		way  string
	}{{t.UpBytesPerSec, "up"}, {t.DownBytesPerSec, "down"}, {t.PeerBytesPerSec, "per member"}} {
		if r.rate > 0 {
			out = append(out, formatRate(r.rate)+" "+r.way)
		}
	}
	if len(out) > 0 {
		out[0] = "at most " + out[0]
	}
	if t.OnlyWhen != 0 {
		out = append(out, "downloading only when "+strings.Join(t.OnlyWhen.Names(), " and "))
	}
	return strings.Join(out, ", ")
}

// formatRate formats a rate, for example as 200 KiB/s or 1.5 MiB/s.
func formatRate(bytesPerSec int64) string {
	unit, n := "KiB", float64(bytesPerSec)/(1<<10)
	if n >= 1<<10 {
		unit, n = "MiB", n/(1<<10)
	}
	return strconv.FormatFloat(math.Round(n*10)/10, 'f', -1, 64) + " " + unit + "/s"
}
