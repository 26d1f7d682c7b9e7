package node

import (
	"github.com/starling-swarm/starling/node/internal/diagnostics"
	"github.com/starling-swarm/starling/node/internal/model"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrConfig is wrapped by New's complaints about a Config.
	ErrConfig = model.ErrConfig
	// ErrPortTaken is returned when another process listens at the address.
	ErrPortTaken = model.ErrPortTaken
	// ErrLocked is returned when another process runs a node in the same
	// directory: stop it, or use another directory.
	ErrLocked = model.ErrLocked
	// ErrNotJoined is returned when a directory belongs to no swarm yet: join one
	// with "starling join FILE", or name an invite in the configuration.
	ErrNotJoined = model.ErrNotJoined
	// ErrDamaged is returned when the disk has lost who this machine is, and the copy of it:
	// what is installed runs, and the machine must join anew.
	ErrDamaged = model.ErrDamaged
	// ErrClock is returned by an operator's node that does not sign with a clock which cannot be right:
	// set the clock, or say with a renewal of the trust metadata that it is.
	ErrClock = model.ErrClock
	// ErrNobodyThere is returned when no member of the swarm answers at an address that a
	// person named.
	ErrNobodyThere = model.ErrNobodyThere
	// ErrRefused is returned when the operator's node does not let the robot in; the
	// text says why and what to do.
	ErrRefused = model.ErrRefused
	// ErrNotReady is returned while the node has not joined its swarm yet: wait
	// for Ready, Status says for what.
	ErrNotReady = model.ErrNotReady
	// ErrNotOperator is returned for what only an operator's node can do: ask the
	// operator's laptop.
	ErrNotOperator = model.ErrNotOperator
	// ErrRequest is wrapped by complaints about what was asked for.
	ErrRequest = model.ErrRequest
	// ErrNoMember is returned for a name that the roster does not have; Nodes lists
	// those it has.
	ErrNoMember = model.ErrNoMember
	// ErrNoRelease is returned for a release that this node does not know; its list is
	// that of Releases.
	ErrNoRelease = model.ErrNoRelease
	// ErrNoRollout is returned for a rollout that neither the order nor the history of
	// this node has; Rollouts lists those it has.
	ErrNoRollout = model.ErrNoRollout
	// ErrNoImage is returned for an image that this node does not serve: import its .star
	// file.
	ErrNoImage = model.ErrNoImage
	// ErrNoDocument is returned for a document that is not here. Ask another member.
	ErrNoDocument = model.ErrNoDocument
	// ErrNeeded is returned for the release that the swarm runs, goes to or may go back to.
	// Its images stay until another has taken its place.
	ErrNeeded = model.ErrNeeded
	// ErrBlocked is returned by Rollback when it would lead to a release that the swarm has taken
	// back. Stop the program, or ship another release.
	ErrBlocked = model.ErrBlocked
	// ErrNoWay is returned when no listed releases lead from what a robot runs to what
	// the swarm runs: the operator must list one that does.
	ErrNoWay = model.ErrNoWay
	// ErrNoAck is returned when no voter confirmed that this robot's order is still
	// the newest: it does not switch, and asks again.
	ErrNoAck = model.ErrNoAck
	// ErrNoQuorum is returned when no leader was found in time: too few voters are
	// reachable. Status says who votes.
	ErrNoQuorum = model.ErrNoQuorum
	// ErrProposal is returned for a decision that the voters refused; the text has
	// their reason.
	ErrProposal = model.ErrProposal
	// ErrOvertaken is returned for what was signed here against trust metadata or a roster
	// that another laptop replaced first. Sign it again: it is then made from what is
	// current.
	ErrOvertaken = model.ErrOvertaken
	// ErrNoAnswer is returned when a member that was asked for its logs is off or out of reach: ask again.
	ErrNoAnswer = model.ErrNoAnswer
	// ErrNotSpoken is returned when such a member does not take the question.
	ErrNotSpoken = model.ErrNotSpoken
	// ErrNoMetrics is returned for a member whose build does not know the question: update it.
	ErrNoMetrics = diagnostics.ErrNoMetrics
	// ErrMetricsUnheard is returned for a member that does not answer: ask again when it is there.
	ErrMetricsUnheard = diagnostics.ErrMetricsUnheard
)
