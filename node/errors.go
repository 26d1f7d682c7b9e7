package node

import (
	"errors"

	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// What callers may ask of an error, with errors.Is. The text says what to do.
var (
	// ErrConfig is wrapped by New's complaints about a Config.
	ErrConfig = errors.New("node: bad config")
	// ErrPortTaken is returned when another process listens at the address.
	ErrPortTaken = errors.New("node: the port is taken by another process")
	// ErrLocked is returned when another process runs a node in the same
	// directory: stop it, or use another directory.
	ErrLocked = statedir.ErrLocked
	// ErrNotJoined is returned when a directory belongs to no swarm yet: join one
	// with "starling join FILE", or name an invite in the configuration.
	ErrNotJoined = statedir.ErrNotJoined
	// ErrDamaged is returned when the disk has lost who this machine is, and the copy of it:
	// what is installed runs, and the machine must join anew.
	ErrDamaged = statedir.ErrDamaged
	// ErrClock is returned by an operator's node that does not sign with a clock which cannot be right:
	// set the clock, or say with a renewal of the trust metadata that it is.
	ErrClock = verified.ErrClock
	// ErrNobodyThere is returned when no member of the swarm answers at an address that a
	// person named.
	ErrNobodyThere = errors.New("node: no member of this swarm answers there")
	// ErrRefused is returned when the operator's node does not let the robot in; the
	// text says why and what to do.
	ErrRefused = errors.New("node: not let into the swarm")
	// ErrNotReady is returned while the node has not joined its swarm yet: wait
	// for Ready, Status says for what.
	ErrNotReady = errors.New("node: has not joined its swarm yet; wait, and see: starling status")
	// ErrNotOperator is returned for what only an operator's node can do: ask the
	// operator's laptop.
	ErrNotOperator = errors.New("node: not an operator's node; ask the operator's laptop")
	// ErrRequest is wrapped by complaints about what was asked for.
	ErrRequest = errors.New("node: cannot be done like this")
	// ErrNoMember is returned for a name that the roster does not have; Nodes lists
	// those it has.
	ErrNoMember = errors.New("node: no member of this name")
	// ErrNoRelease is returned for a release that this node does not know; its list is
	// that of Releases.
	ErrNoRelease = errors.New("node: no such release")
	// ErrNoRollout is returned for a rollout that neither the order nor the history of
	// this node has; Rollouts lists those it has.
	ErrNoRollout = errors.New("node: no such rollout")
	// ErrNoImage is returned for an image that this node does not serve: import its .star
	// file.
	ErrNoImage = images.ErrNone
	// ErrNoDocument is returned for a document that is not here. Ask another member.
	ErrNoDocument = verified.ErrNoDocument
	// ErrNeeded is returned for the release that the swarm runs, goes to or may go back to.
	// Its images stay until another has taken its place.
	ErrNeeded = errors.New("node: still needed")
	// ErrBlocked is returned by Rollback when it would lead to a release that the swarm has taken
	// back. Stop the program, or ship another release.
	ErrBlocked = errors.New("was taken back by the swarm and is blocked")
	// ErrNoWay is returned when no listed releases lead from what a robot runs to what
	// the swarm runs: the operator must list one that does.
	ErrNoWay = errors.New("node: no intermediate releases lead to the active release")
	// ErrNoAck is returned when no voter confirmed that this robot's order is still
	// the newest: it does not switch, and asks again.
	ErrNoAck = errors.New("node: no deciding robot confirms the order")
	// ErrNoQuorum is returned when no leader was found in time: too few voters are
	// reachable. Status says who votes.
	ErrNoQuorum = errors.New("node: nobody leads: too few deciding robots are within reach of here")
	// ErrProposal is returned for a decision that the voters refused; the text has
	// their reason.
	ErrProposal = errors.New("node: refused by the swarm")
	// ErrOvertaken is returned for what was signed here against trust metadata or a roster
	// that another laptop replaced first. Sign it again: it is then made from what is
	// current.
	ErrOvertaken = verified.ErrOvertaken
)
