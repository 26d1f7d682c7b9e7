package cause

import (
	"errors"
	"fmt"
)

// Causes of failed requests to the local API, and of refusals between members.
const (
	// OlderAgent means that the local agent is too old for the request.
	OlderAgent Code = "older_agent"
	// OlderMember means that another member does not support the request, or is still starting.
	OlderMember Code = "older_member"
	// MemberUnreachable means that the member in Robots did not respond.
	MemberUnreachable Code = "member_unreachable"
	// MemberRefused means that the member in Robots refused a request. Detail is its reason.
	MemberRefused Code = "member_refused"
	// InvalidResponse means that the response of the member in Robots cannot be decoded.
	InvalidResponse Code = "invalid_response"
	// OperatorsOnly means that only an operator's node may send the request. Detail is the rule.
	OperatorsOnly Code = "operators_only"
	// UnknownComponent means that the node does not manage the requested component.
	UnknownComponent Code = "unknown_component"
	// LeaseLost means that a hold or permit of the update lock has ended before its renewal.
	LeaseLost Code = "lease_lost"

	// CounterUsed means that the key has already signed a command with this counter or a higher one.
	// Counter is the highest that the voters know, or zero if that is the command's own.
	CounterUsed Code = "counter_used"
	// FreezeOutdated means that a newer freeze token exists. Counter is that token's counter.
	FreezeOutdated Code = "freeze_outdated"
	// RequestOutdated means that a signed request refers to a swarm state that has since changed.
	RequestOutdated Code = "request_outdated"
	// RobotUpdating means that a robot cannot be skipped while it is updating and counts as online.
	RobotUpdating Code = "robot_updating"
	// Overtaken means that another operator published a conflicting change first.
	Overtaken Code = "overtaken"
	// Unsigned means that too few authorized keys have signed a document.
	Unsigned Code = "unsigned"
	// OperatorKeyInvalid means that the swarm does not accept the key of the local operator's node.
	OperatorKeyInvalid Code = "operator_key_invalid"
)

// Causes for which a node has not started, or has not joined its swarm.
const (
	// PortTaken means that another process listens on one of the node's ports.
	PortTaken Code = "port_taken"
	// DirectoryLocked means that another process runs a node in the same directory.
	DirectoryLocked Code = "directory_locked"
	// JoinRequested means that the node's first request to join has no result yet.
	JoinRequested Code = "join_requested"
	// JoinAwaitsQuorum means that the node was admitted, but too few voters are reachable to confirm it.
	JoinAwaitsQuorum Code = "join_awaits_quorum"
	// JoinAwaitsOperator means that a member responds, but cannot reach the operator's node.
	JoinAwaitsOperator Code = "join_awaits_operator"
	// JoinRefused means that the node needs a new invite.
	JoinRefused Code = "join_refused"
	// JoinKeyRejected means that the node's key is revoked or in use, so it must join as a new member.
	JoinKeyRejected Code = "join_key_rejected"
)

// Causes for which a robot refuses an operator's command to restart, stop or start its program.
const (
	CommandAfterLocalStop  Code = "command_after_local_stop"
	CommandAfterRemoteStop Code = "command_after_remote_stop"
	CommandDuringUpdate    Code = "command_during_update"
	CommandLocked          Code = "command_locked"
	CommandNotPermitted    Code = "command_not_permitted"
	CommandRefusedByHook   Code = "command_refused_by_hook"
	CommandWithoutLock     Code = "command_without_lock" // a permit for a component that needs none
)

// Causes for which a release is not shipped.
const (
	// SignaturesMissing means that more keys must sign the draft whose path is Detail.
	SignaturesMissing Code = "signatures_missing"
	// ProvenanceMissing means that the release does not meet --require-provenance.
	ProvenanceMissing Code = "provenance_missing"
	// ShipNeedsQuorum means that the release is signed, but its rollout cannot start without a quorum.
	ShipNeedsQuorum Code = "ship_needs_quorum"
)

// An Error is an error with a Cause. For errors.Is, it equals every Error with the same code, so an
// error that another process has sent still matches the variable that New returned there.
type Error struct {
	Cause Cause
	Err   error // supplies the text
}

// New returns an error with a code, for use as a package's error variable.
func New(code Code, text string) error { return &Error{Cause{Code: code}, errors.New(text)} }

// Errorf is like fmt.Errorf, and attaches c to the error.
func Errorf(c Cause, format string, args ...any) error { return &Error{c, fmt.Errorf(format, args...)} }

// Error implements error.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns e.Err.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is an Error with the same code, other than Other.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Cause.Code == e.Cause.Code && e.Cause.Code != Other
}

// Of returns the outermost cause in err's tree, or the zero Cause.
func Of(err error) Cause {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Cause
	}
	return Cause{}
}
