// Package nodeerr defines the errors that several parts of a node share. Package node exports most of them.
package nodeerr

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

// Errors of the API. node/errors.go documents them.
var (
	ErrConfig      = errors.New("node: invalid configuration")
	ErrPortTaken   = cause.New(cause.PortTaken, legacy.PortTakenText)
	ErrLocked      = statedir.ErrLocked
	ErrNotJoined   = statedir.ErrNotJoined
	ErrDamaged     = statedir.ErrDamaged
	ErrClock       = verified.ErrClock
	ErrNobodyThere = errors.New("node: no member of this swarm responds at that address")
	ErrRefused     = cause.New(cause.JoinRefused, legacy.JoinRefusedText)
	ErrNotReady    = errors.New("node: this node has not joined its swarm yet; to see why, run: starling status")
	ErrNotOperator = errors.New("node: this is not an operator's node; run the command on the operator's laptop")
	ErrRequest     = errors.New("node: invalid request")
	ErrNoMember    = errors.New("node: no such member")
	ErrNoRelease   = errors.New("node: no such release")
	ErrNoRollout   = errors.New("node: no such rollout")
	ErrNoImage     = inventory.ErrNotFound
	ErrNoDocument  = verified.ErrNoDocument
	ErrNeeded      = errors.New("node: still in use")
	ErrBlocked     = errors.New("was rolled back and is blocked")
	ErrNoWay       = errors.New("node: no upgrade path to the active release")
	ErrNoAck       = errors.New("node: no voter has permitted the update")
	ErrNoQuorum    = errors.New("node: no leader: too few voters are reachable from this node")
	ErrProposal    = errors.New("node: refused by the swarm")
	ErrOvertaken   = verified.ErrOvertaken
)

// ErrNoVoters is returned while the swarm has not been bootstrapped.
var ErrNoVoters = fmt.Errorf("node: the swarm has not been bootstrapped yet: %d robots that can be voters must join first", electorate.InitialVoters)

// Errors of queries to a member. Their texts are worded to be printed after the member's name.
var (
	ErrNoAnswer  = errors.New("does not respond")
	ErrRelayLost = errors.New("is reachable only through relays")
	ErrNotSpoken = cause.New(cause.OlderMember, legacy.OlderMemberText)
)

// Errors that request handlers send to the requesting member.
var (
	ErrStarting = errors.New("node: the member has not joined the swarm yet")
	ErrStranger = errors.New("node: not a member of this swarm")
)

// OptionalCause returns c as the value of an optional JSON field.
func OptionalCause(c cause.Cause) *cause.Cause {
	if c.Code == "" {
		return nil
	}
	return &c
}
