package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/netsim/scenario/strict"
)

// The events that a Condition can wait for, in addition to the robot phases. Release events take
// the name of a release. A stage event occurs when the swarm opens the stage. A phase event occurs
// when the first robot, or the named robot, enters the phase.
const (
	Joined        = "joined"         // every robot that is not late runs the initial releases
	HasLeader     = "leader"         // a leader is elected
	Halted        = "halted"         // a halt token was issued
	Stable        = "stable"         // the faults have ended, and the liveness invariants are decided
	Published     = "published"      // the release is in the trust metadata
	SafeToLeave   = "safe-to-leave"  // robots hold every piece, so the operator can leave
	Started       = "started"        // the swarm has committed the rollout
	Canary        = "canary"         // the canary stage is open
	Wave          = "wave"           // the first wave is open
	Soak          = "soak"           // the final soak stage is open
	Held          = "held"           // the rollout is waiting for an operator
	Done          = "done"           // the rollout completed successfully
	Expired       = "expired"        // the plan expired
	Aborted       = "aborted"        // the rollout was aborted permanently
	Reverted      = "rolled-back"    // the rollout was rolled back
	InQuarantine  = "in-quarantine"  // the release is blocked from further rollouts
	VotersChanged = "voters-changed" // the set of voters differs from the initial one
)

// plainEvents take no release; releaseEvents require one.
var (
	plainEvents   = []string{Joined, HasLeader, Halted, VotersChanged, Stable}
	releaseEvents = append([]string{Published, SafeToLeave, Started, Canary, Wave, Soak, Held, Done, Expired, Aborted, Reverted, InQuarantine}, robotPhases...)
)

// robotPhases are the names of a robot's update phases, as the swarm reports them.
var robotPhases = []string{"fetching", "fetched", "staging", "staged", "armed", "trial", "committed", "reverting", "reverted"}

// A Condition is an event during a run, plus an optional delay.
type Condition struct {
	Event   string
	Release Ref // set for release events
	Delay   time.Duration
	Robot   string // the robot of a phase event; empty means any robot
}

// IsPhase reports whether c waits for a robot phase.
func (c Condition) IsPhase() bool { return slices.Contains(robotPhases, c.Event) }

// UnmarshalText parses "joined", "done 1.1", "trial 1.1 + 5s" or "trial 1.1 on cart-2".
func (c *Condition) UnmarshalText(text []byte) error {
	*c = Condition{}
	event, delay, late := cutDelay(string(text))
	if late {
		d, err := strict.ParseDuration(strings.TrimSpace(delay))
		if err != nil || d < 0 {
			return fmt.Errorf("invalid delay %q after +: expected a duration such as 5s", strings.TrimSpace(delay))
		}
		c.Delay = d
	}
	words := strings.Fields(event)
	if n := len(words); n > 2 && human.Word(words[n-2]) == "on" {
		c.Robot, words = words[n-1], words[:n-2]
	}
	if len(words) == 0 || len(words) > 2 {
		return fmt.Errorf("invalid condition %q: expected a form such as joined, done 1.1, trial 1.1 + 5s or trial 1.1 on cart-2", text)
	}
	c.Event = human.Word(words[0])
	if len(words) == 2 {
		c.Release = Ref(words[1])
	}
	return c.Check()
}

// cutDelay splits text at the plus sign before the delay. It ignores a plus sign within a version,
// as in 1.1+b.
func cutDelay(text string) (event, delay string, found bool) {
	for _, plus := range []string{" +", "+ "} {
		if event, delay, found = strings.Cut(text, plus); found {
			return event, delay, true
		}
	}
	if event, delay, found = strings.Cut(text, "+"); len(strings.Fields(event)) == 1 {
		return event, delay, found
	}
	return text, "", false
}

// Check returns an error if c can never become true.
func (c Condition) Check() error {
	alone, ofRelease := slices.Contains(plainEvents, c.Event), slices.Contains(releaseEvents, c.Event)
	switch {
	case !alone && !ofRelease:
		return fmt.Errorf("unknown event %q: expected one of %s, or one of these followed by a release: %s", c.Event, strings.Join(plainEvents, ", "), strings.Join(releaseEvents, ", "))
	case alone && c.Release != "":
		return fmt.Errorf("event %q takes no release", c.Event)
	case ofRelease && c.Release == "":
		return fmt.Errorf("event %q needs a release, as in %s 1.1", c.Event, c.Event)
	case c.Robot != "" && !c.IsPhase():
		return fmt.Errorf("event %q applies to the whole swarm; the events that can name a robot are %s", c.Event, strings.Join(robotPhases, ", "))
	case c.Robot != "" && !manifest.ValidName(c.Robot):
		return fmt.Errorf("invalid robot name %q", c.Robot)
	case c.Delay < 0:
		return fmt.Errorf("invalid delay %s: must not be negative", c.Delay)
	}
	return nil
}

// String returns the text form that UnmarshalText parses.
func (c Condition) String() string {
	s := c.Event
	if c.Release != "" {
		s += " " + string(c.Release)
	}
	if c.Robot != "" {
		s += " on " + c.Robot
	}
	if c.Delay != 0 {
		s += " + " + strict.FormatDuration(c.Delay)
	}
	return s
}

// MarshalText returns the same text as String.
func (c Condition) MarshalText() ([]byte, error) { return []byte(c.String()), nil }
