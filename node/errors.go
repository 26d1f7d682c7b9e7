package node

import (
	"github.com/starling-swarm/starling/node/internal/inspect/diagnostics"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrConfig is returned by New for an invalid Config.
	ErrConfig = nodeerr.ErrConfig
	// ErrPortTaken is returned when another process is listening on a configured address.
	ErrPortTaken = nodeerr.ErrPortTaken
	// ErrLocked is returned when another process runs a node in the same
	// directory: stop it, or use another directory.
	ErrLocked = nodeerr.ErrLocked
	// ErrNotJoined is returned when a directory does not belong to a swarm yet. Join one with
	// "starling join FILE", or set Config.Invite.
	ErrNotJoined = nodeerr.ErrNotJoined
	// ErrDamaged is returned when the machine's identity and its backup copy are both damaged. The
	// installed programs still run, but the machine must join again.
	ErrDamaged = nodeerr.ErrDamaged
	// ErrClock is returned when an operator's node refuses to sign because its clock is
	// implausible. Set the clock, or confirm the date by renewing the trust metadata.
	ErrClock = nodeerr.ErrClock
	// ErrNobodyThere is returned when no member of the swarm responds at the given address.
	ErrNobodyThere = nodeerr.ErrNobodyThere
	// ErrRefused is returned when the operator's node rejects a robot's request to join. The error
	// text gives the reason and the next step.
	ErrRefused = nodeerr.ErrRefused
	// ErrNotReady is returned until the node has joined its swarm. Wait for Ready. Status shows
	// what the node is waiting for.
	ErrNotReady = nodeerr.ErrNotReady
	// ErrNotOperator is returned for an operation that requires an operator's node.
	ErrNotOperator = nodeerr.ErrNotOperator
	// ErrRequest is returned for an invalid request.
	ErrRequest = nodeerr.ErrRequest
	// ErrNoMember is returned for a name that is not in the roster. Nodes lists the members.
	ErrNoMember = nodeerr.ErrNoMember
	// ErrNoRelease is returned for an unknown release. Releases lists the known releases.
	ErrNoRelease = nodeerr.ErrNoRelease
	// ErrNoRollout is returned for a rollout that is neither current nor in this node's history.
	// Rollouts lists the known rollouts.
	ErrNoRollout = nodeerr.ErrNoRollout
	// ErrNoImage is returned for an image that this node does not serve. Import its .star file.
	ErrNoImage = nodeerr.ErrNoImage
	// ErrNoDocument is returned for a document that is not available. Another member may have it.
	ErrNoDocument = nodeerr.ErrNoDocument
	// ErrNeeded is returned by RemoveRelease for a release that is active, is rolling out, or is a
	// rollback target. Its images are kept until another release replaces it.
	ErrNeeded = nodeerr.ErrNeeded
	// ErrBlocked is returned by Rollback when the swarm has rolled back and blocked the target
	// release. Stop the program, or ship another release.
	ErrBlocked = nodeerr.ErrBlocked
	// ErrNoWay is returned when the listed releases have no upgrade path from a robot's release to
	// the active release. The operator must publish an intermediate release.
	ErrNoWay = nodeerr.ErrNoWay
	// ErrNoAck is returned when no voter has confirmed that this robot's order is still the newest.
	// The robot does not switch, and retries.
	ErrNoAck = nodeerr.ErrNoAck
	// ErrNoQuorum is returned when no leader was found in time because too few voters are
	// reachable. Status lists the voters.
	ErrNoQuorum = nodeerr.ErrNoQuorum
	// ErrProposal is returned when the voters reject a decision. The error text contains their
	// reason.
	ErrProposal = nodeerr.ErrProposal
	// ErrOvertaken is returned for a change that is based on trust metadata or a roster that
	// another operator has replaced in the meantime. Sign the change again, based on the current
	// state.
	ErrOvertaken = nodeerr.ErrOvertaken
	// ErrNoAnswer is returned when a queried member is offline or unreachable. Retry later.
	ErrNoAnswer = nodeerr.ErrNoAnswer
	// ErrNotSpoken is returned when a queried member does not support the request, because it runs
	// an older Starling or is still starting.
	ErrNotSpoken = nodeerr.ErrNotSpoken
	// ErrNoMetrics is returned by Metrics when the member's build does not support the request.
	// Update Starling on that member.
	ErrNoMetrics = diagnostics.ErrNoMetrics
	// ErrMetricsUnheard is returned by Metrics when the member does not respond. Retry later.
	ErrMetricsUnheard = diagnostics.ErrMetricsUnheard
)
