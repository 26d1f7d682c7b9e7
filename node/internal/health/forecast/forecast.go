// Package forecast estimates when a quantity that grows with time will reach its limit. All warnings
// about such limits use it, so they appear equally early and have the same form.
package forecast

import (
	"fmt"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
)

const (
	day = 24 * time.Hour
	// Notice is how long before a limit is reached the warning appears.
	Notice = 180 * day
	// Window is the period over which the present rate should be measured.
	Window = 90 * day
	// minPeriod keeps a burst, such as the setup of a swarm, from counting as a lasting rate.
	minPeriod = 30 * day
	// never stands for any time that is too far ahead to matter.
	never = 100 * 365 * day
)

// A Usage is the present value of a quantity, its limit and its growth.
type Usage struct {
	What        string // the subject of a sentence, such as "the audit log"
	Used, Limit int64
	InBytes     bool
	// Added is the growth during the last Period.
	Added  int64
	Period time.Duration
	// Effect states what happens at the limit.
	Effect string
}

// TimeLeft returns the time until the limit is reached at the present rate, at most a century.
func (u Usage) TimeLeft() time.Duration {
	switch {
	case u.Used >= u.Limit:
		return 0
	case u.Added <= 0:
		return never
	}
	return time.Duration(min(float64(u.Limit-u.Used)/float64(u.Added)*float64(max(u.Period, minPeriod)), float64(never)))
}

// Soon reports whether the limit is reached within Notice.
func (u Usage) Soon() bool { return u.TimeLeft() <= Notice }

// Due is like Soon, and is also true from three quarters of the limit on. It suits quantities that
// grow in bursts.
func (u Usage) Due() bool { return u.Soon() || u.Used >= u.Limit-u.Limit/4 }

// String returns the text of the warning.
func (u Usage) String() string {
	format := func(n int64) string { return strconv.FormatInt(n, 10) }
	if u.InBytes {
		format = human.FormatBytes
	}
	text := fmt.Sprintf("%s is at %s of %s", u.What, format(u.Used), format(u.Limit))
	if left := u.TimeLeft(); left > 0 && left < never {
		text += ", and at the present rate reaches the limit in about " + roughly(left)
	}
	return text + "; at the limit, " + u.Effect
}

func roughly(d time.Duration) string {
	switch days := int(d / day); {
	case days < 60:
		return human.Count(max(days, 1), "day")
	case days < 2*365:
		return human.Count(days/30, "month")
	default:
		return human.Count(days/365, "year")
	}
}
