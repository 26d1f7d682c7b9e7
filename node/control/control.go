// Package control defines the signed documents with which an operator restarts, stops, starts or rolls
// back the program of one robot, or overrides its update lock.
//
// A Command names a ticket that the robot has just issued. The ticket is valid once, for a few
// seconds on the robot's monotonic clock, so a command that is replayed or delayed has no effect. The
// robot responds with Receipts, which go into the audit log.
package control

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	format         = 1
	lockFormat     = 2 // of a Command for the update lock
	rollbackFormat = 3 // of a Command with the action Rollback
	targetFormat   = 4 // of a Rollback that names its target
	// maxText bounds the texts of a Receipt, in bytes.
	maxText = 512
	// maxTicket bounds a ticket, in bytes.
	maxTicket = 64
)

// The limits of a Permit.
const (
	MaxPermit      = 24 * time.Hour
	MaxReasonBytes = 200
)

// An Action is what a Command does to a program or to its update lock.
type Action string

// The actions.
const (
	Restart Action = "restart"
	Stop    Action = "stop"
	Start   Action = "start"
	// Permit opens an update lock in mode permit for a limited time, in place of the program. Release
	// ends that permit early.
	Permit  Action = "permit"
	Release Action = "release"
	// Rollback returns the program to the robot's previous release. Older builds cannot read it.
	Rollback Action = "rollback"
)

// Verb returns a as a verb, for messages.
func (a Action) Verb() string {
	if a == Rollback {
		return "roll back"
	}
	return string(a)
}

// OnLock reports whether a is Permit or Release. Older builds cannot read such commands.
func (a Action) OnLock() bool { return a == Permit || a == Release }

func (c *Command) format() uint {
	switch {
	case c.Action.OnLock():
		return lockFormat
	case c.To != "":
		return targetFormat
	case c.Action == Rollback:
		return rollbackFormat
	}
	return format
}

// A Command is an operator's request to one robot. A key of the role plan signs it.
type Command struct {
	Action    Action       `cbor:"0,keyasint"`
	Robot     envelope.Key `cbor:"1,keyasint"` // the robot's node key
	Component string       `cbor:"2,keyasint"`
	Ticket    string       `cbor:"3,keyasint"`
	// Created is the operator's time in Unix seconds. It is only for the audit; robots ignore it.
	Created int64 `cbor:"4,keyasint"`
	// Seconds and Reason are the duration and the justification of a Permit. A Rollback may have a Reason.
	// Other actions have neither.
	Seconds uint32 `cbor:"5,keyasint,omitempty"`
	Reason  string `cbor:"6,keyasint,omitempty"`
	// To is the version that a Rollback returns to: the robot's previous release, or the active release. Empty
	// means the previous release. Older builds cannot read a command that has it.
	To string `cbor:"7,keyasint,omitempty" json:",omitempty"`
}

// Duration returns how long a Permit lasts.
func (c *Command) Duration() time.Duration { return time.Duration(c.Seconds) * time.Second }

// Describe names the request for the audit, such as "restart of app".
func (c *Command) Describe() string {
	switch c.Action {
	case Permit:
		return fmt.Sprintf("permit of %s on the update lock of %s (reason: %s)", human.FormatDuration(c.Duration()), c.Component, c.Reason)
	case Release:
		return "release of the operator's permit on the update lock of " + c.Component
	case Rollback:
		text := "rollback of " + c.Component
		if c.To != "" {
			text += " to " + c.To
		}
		if c.Reason != "" {
			text += " (reason: " + c.Reason + ")"
		}
		return text
	}
	return fmt.Sprintf("%s of %s", c.Action, c.Component)
}

func (c *Command) check() error {
	switch {
	case c.Action != Restart && c.Action != Stop && c.Action != Start && c.Action != Rollback && !c.Action.OnLock():
		return fmt.Errorf(`unknown action %q: expected "restart", "stop", "start", "rollback", "permit" or "release"`, c.Action)
	case !manifest.ValidName(c.Component):
		return fmt.Errorf("%q is not a valid component name", c.Component)
	case len(c.Ticket) > maxTicket:
		return errors.New("the ticket is too long")
	case c.To != "" && (c.Action != Rollback || !manifest.ValidVersion(c.To)):
		return fmt.Errorf("%q is not a valid target of a %s", c.To, c.Action)
	case c.Action == Rollback:
		if c.Seconds != 0 || human.OneLine(c.Reason, MaxReasonBytes) != c.Reason {
			return fmt.Errorf("a rollback has no duration, and its reason is one line of printable text, of up to %d bytes", MaxReasonBytes)
		}
	case c.Action != Permit:
		if c.Seconds != 0 || c.Reason != "" {
			return fmt.Errorf("a %s has no duration and no reason", c.Action)
		}
	case c.Seconds == 0 || c.Duration() > MaxPermit:
		return fmt.Errorf("a permit needs a duration of up to %s", human.FormatDuration(MaxPermit))
	case strings.TrimSpace(c.Reason) == "" || human.OneLine(c.Reason, MaxReasonBytes) != c.Reason:
		return fmt.Errorf("a permit needs a reason: one line of printable text, of up to %d bytes", MaxReasonBytes)
	}
	return envelope.Fits(envelope.Command, c)
}

// Seal returns c in an unsigned envelope that is valid only in the given swarm.
func (c *Command) Seal(swarm string) (*envelope.Envelope, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	return envelope.New(envelope.Command, c.format(), envelope.SwarmScope(swarm), c), nil
}

// OpenCommand verifies a command against the keys of the role plan. The caller must check its robot
// and its ticket.
func OpenCommand(data []byte, swarm string, plan envelope.Keys) (*Command, *envelope.Envelope, error) {
	var c Command
	e, err := open(data, envelope.Command, targetFormat, swarm, plan, &c)
	if err == nil {
		err = c.check()
	}
	if err == nil && e.Format != c.format() {
		err = fmt.Errorf("a %s cannot have format %d", c.Action, e.Format)
	}
	if err != nil {
		return nil, nil, err
	}
	return &c, e, nil
}

// An Outcome is the result of a Command.
type Outcome string

// The outcomes. Each but Pending is final.
const (
	Pending Outcome = "pending" // the robot has received the command and is processing it
	Done    Outcome = "done"    // the program is in the requested state
	Refused Outcome = "refused" // the robot has left the program alone
	Failed  Outcome = "failed"  // the program has not reached the requested state
)

// A Receipt is a robot's statement about a Command. The robot signs one when it receives the command,
// and one with the result.
type Receipt struct {
	Command []byte  `cbor:"0,keyasint"` // the signed command
	Outcome Outcome `cbor:"1,keyasint"`
	Text    string  `cbor:"2,keyasint"` // a sentence that describes the outcome
	Next    string  `cbor:"3,keyasint"` // suggested next step; may be empty
}

// Seal returns r in an unsigned envelope. It shortens long texts. r.Command must have passed
// OpenCommand.
func (r Receipt) Seal(swarm string) *envelope.Envelope {
	r.sanitize()
	return envelope.New(envelope.Receipt, format, envelope.SwarmScope(swarm), r)
}

func (r *Receipt) sanitize() {
	r.Text, r.Next = human.OneLine(r.Text, maxText), human.OneLine(r.Next, maxText)
}

// OpenReceipt verifies the receipt of a robot, and makes its texts safe to print. The caller must
// verify the command in it.
func OpenReceipt(data []byte, swarm string, robot envelope.Key) (*Receipt, error) {
	var r Receipt
	if _, err := open(data, envelope.Receipt, format, swarm, envelope.Only(robot), &r); err != nil {
		return nil, err
	}
	if r.Outcome != Pending && r.Outcome != Done && r.Outcome != Refused && r.Outcome != Failed {
		return nil, fmt.Errorf("unknown outcome %.32q", r.Outcome)
	}
	r.sanitize()
	return &r, nil
}

func open(data []byte, kind envelope.Kind, newest uint, swarm string, keys envelope.Keys, body any) (*envelope.Envelope, error) {
	e, err := envelope.Decode(data, kind)
	if err != nil {
		return nil, err
	}
	if err := e.Verify(envelope.SwarmScope(swarm), keys); err != nil {
		return nil, err
	}
	return e, e.Open(newest, body)
}
