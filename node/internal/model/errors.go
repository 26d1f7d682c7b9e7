// Package model defines the errors and data types that several services of a node share, above all
// the JSON documents of the status API. Package node exports them under the same names.
//
// An exported method of such a type is part of the released Go API.
package model

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/node/internal/electorate"
	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// Errors of the API. node/errors.go documents them.
var (
	ErrConfig      = errors.New("node: bad config")
	ErrPortTaken   = errors.New("node: the port is taken by another process")
	ErrLocked      = statedir.ErrLocked
	ErrNotJoined   = statedir.ErrNotJoined
	ErrDamaged     = statedir.ErrDamaged
	ErrClock       = verified.ErrClock
	ErrNobodyThere = errors.New("node: no member of this swarm answers there")
	ErrRefused     = errors.New("node: not let into the swarm")
	ErrNotReady    = errors.New("node: has not joined its swarm yet; wait, and see: starling status")
	ErrNotOperator = errors.New("node: not an operator's node; ask the operator's laptop")
	ErrRequest     = errors.New("node: cannot be done like this")
	ErrNoMember    = errors.New("node: no member of this name")
	ErrNoRelease   = errors.New("node: no such release")
	ErrNoRollout   = errors.New("node: no such rollout")
	ErrNoImage     = images.ErrNotFound
	ErrNoDocument  = verified.ErrNoDocument
	ErrNeeded      = errors.New("node: still needed")
	ErrBlocked     = errors.New("was taken back by the swarm and is blocked")
	ErrNoWay       = errors.New("node: no intermediate releases lead to the active release")
	ErrNoAck       = errors.New("node: no deciding robot confirms the order")
	ErrNoQuorum    = errors.New("node: nobody leads: too few deciding robots are within reach of here")
	ErrProposal    = errors.New("node: refused by the swarm")
	ErrOvertaken   = verified.ErrOvertaken
)

// ErrNoVoters is returned while the swarm has not been bootstrapped.
var ErrNoVoters = fmt.Errorf("node: the swarm has not started yet: %d robots that may decide must join first", electorate.InitialVoters)

// Errors of queries to a member. Their texts are worded to be printed after the member's name.
var (
	ErrNoAnswer  = errors.New("does not answer")
	ErrNotSpoken = errors.New("runs an older Starling, or is starting just now")
)

// Errors that request handlers send to the requesting member.
var (
	ErrStarting = errors.New("node: has not joined yet")
	ErrStranger = errors.New("node: not a member of this swarm")
)
