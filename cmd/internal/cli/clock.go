package cli

import (
	"runtime/debug"
	"time"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// Signed documents carry a timestamp. Robots may have no reliable clock, and trust that this time
// has passed. Commands therefore refuse to sign if the local clock is implausible.
const (
	// ClockSlack is the largest normal difference between correct clocks.
	ClockSlack    = 10 * time.Minute
	maxSigningGap = node.LongestRest
	// usualSigningGap is the longest usual time between two signatures, which equals the lifetime
	// of trust metadata. After a longer gap, a warning shows the date that is about to be signed.
	usualSigningGap = 31 * 24 * time.Hour
	// maxBuildAge is the maximum age of a build that may create a swarm.
	maxBuildAge = 10 * maxSigningGap
)

// BuildTime is the commit time of this program's source, or zero. No correct clock is earlier.
var BuildTime = func() time.Time {
	if i, ok := debug.ReadBuildInfo(); ok {
		for _, s := range i.Settings {
			if t, err := time.Parse(time.RFC3339, s.Value); s.Key == "vcs.time" && err == nil {
				return t
			}
		}
	}
	return time.Time{}
}()

// clockSynchronized reports whether the system considers its clock synchronized, for example by NTP
// or GPS.
var clockSynchronized = func() bool { return false }

// A knownTime is a time that has certainly passed, with a description of its source.
type knownTime struct {
	at     time.Time
	source string
}

// latestKnownTime returns the latest of the build time, the time of the trust metadata and the time
// of the swarm's newest order. set and s may be nil.
func latestKnownTime(set *trust.Set, s *node.Status) knownTime {
	m := knownTime{BuildTime, "this program was built"}
	if set != nil && set.SignedAt().After(m.at) {
		m = knownTime{set.SignedAt(), "the trust metadata was signed"}
	}
	if s != nil && s.Order != nil && s.Order.Time.After(m.at) {
		m = knownTime{s.Order.Time, "the latest swarm state was signed"}
	}
	return m
}

// SigningTime returns the timestamp to put in a signed document. Normally that is the argument now,
// the time of the local clock. If the swarm's time is clearly later, SigningTime returns the
// swarm's time, because documents with an earlier time would already have expired. If the local
// clock is far ahead, it returns an error.
func (c *Env) SigningTime(now time.Time, set *trust.Set, s *node.Status) (time.Time, error) {
	m := latestKnownTime(set, s)
	if s != nil && s.Self.Operator && now.Sub(s.Time) > ClockSlack { // the local agent's time is more reliable
		return now, wrongClock(now, "the agent's clock shows "+FormatDay(s.Time))
	}
	if !m.at.IsZero() && now.Sub(m.at) > maxSigningGap && set != nil {
		return now, wrongClock(now, m.source+" on "+FormatDay(m.at))
	}
	if m.at.Sub(now) <= ClockSlack {
		if !c.clockWarned && set != nil && now.Sub(m.at) > usualSigningGap && !clockSynchronized() {
			c.clockWarned = true
			c.Warn("this machine's clock shows %s and is not synchronized (%s on %s)", FormatDay(now), m.source, FormatDay(m.at))
			c.Note("hint: if the date is wrong, press Ctrl-C and set the clock first: sudo timedatectl set-time DATE")
		}
		return now, nil
	}
	if !c.clockWarned {
		c.clockWarned = true
		c.Warn("this machine's clock shows %s, but %s on %s: signing with the later date", FormatDay(now), m.source, FormatDay(m.at))
		c.Note("hint: set the clock (sudo timedatectl set-ntp true), or if the date is correct, run: starling key renew --today %s", FormatDay(now))
	}
	if s != nil && s.Order != nil && s.Order.Time.Equal(m.at) {
		m.at = m.at.Add(time.Duration(s.Order.AgeSeconds) * time.Second)
	}
	return m.at, nil
}

// wrongClock returns the error for a local clock that is too far ahead to sign with.
func wrongClock(now time.Time, evidence string) error {
	return problem.New(api.Refused, "set the clock (sudo timedatectl set-ntp true), or if the date is correct, run: starling key renew --today "+FormatDay(now),
		"refusing to sign with a date that may be wrong: this machine's clock shows %s, but %s", FormatDay(now), evidence)
}

// CheckClock returns an error if the current time is implausible given the program's build time. It
// prevents creating a swarm with a wrong clock.
func CheckClock(now, built time.Time) error {
	if built.IsZero() || (now.After(built.Add(-ClockSlack)) && now.Sub(built) < maxBuildAge) {
		return nil
	}
	return problem.New(api.Refused, "set the clock: sudo timedatectl set-ntp true", "refusing to use a date that may be wrong: this machine's clock shows %s, but this program was built on %s", FormatDay(now), FormatDay(built))
}

// PlanTime returns the time to sign plans with.
func PlanTime(v *operator.Operator, c *Env) (time.Time, error) {
	return c.SigningTime(time.Now(), v.Trust, v.Status)
}
