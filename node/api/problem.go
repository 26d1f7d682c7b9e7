package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/join"
)

// A Code is the machine-readable result of an operation. Each Code maps to a process exit code.
type Code string

// Result codes. More may be added, so treat an unknown code as a failure.
const (
	Done         Code = "done"
	Failed       Code = "failed"
	Usage        Code = "usage"
	Halted       Code = "halted"
	Waiting      Code = "waiting"
	TimedOut     Code = "timed_out"
	NoQuorum     Code = "no_quorum"
	Unreachable  Code = "unreachable"
	BadSignature Code = "bad_signature"
	Refused      Code = "refused"
	Threshold    Code = "threshold"
	Partly       Code = "partly"
	Locked       Code = "locked"
	Missing      Code = "missing"
	Interrupted  Code = "interrupted"
)

// A CodeInfo is one row of the table of codes.
type CodeInfo struct {
	Code    Code   `json:"code"`
	Exit    int    `json:"exit"` // process exit code
	HTTP    int    `json:"-"`    // HTTP status of a response with this code
	Meaning string `json:"meaning"`
}

// codes is the single source of exit codes, HTTP statuses and their documentation.
var codes = []CodeInfo{
	{Done, 0, http.StatusOK, "done, or the condition is reached"},
	{Failed, 1, http.StatusInternalServerError, "failed for a reason that has no code of its own"},
	{Usage, 2, http.StatusBadRequest, "usage or configuration error, or no such thing"},
	{Halted, 3, http.StatusConflict, "the rollout was given up, or taken back"},
	{Waiting, 4, http.StatusConflict, "waiting for a person (paused, or ready to go on)"},
	{TimedOut, 5, http.StatusGatewayTimeout, "the wait timed out; the rollout goes on"},
	{NoQuorum, 6, http.StatusServiceUnavailable, "too few deciding robots are within reach"},
	{Unreachable, 7, http.StatusServiceUnavailable, "the agent is not reachable, or has not joined yet"},
	{BadSignature, 8, http.StatusUnprocessableEntity, "a signature or hash is wrong"},
	{Refused, 9, http.StatusConflict, "refused: not permitted, revoked, blocked, or somebody else was first"},
	{Threshold, 10, http.StatusConflict, "a simulation or rehearsal crossed a threshold"},
	{Partly, 11, http.StatusConflict, "partly done: some robots were not reachable"},
	{Locked, 12, http.StatusLocked, "another instance holds the directory or the socket"},
	{Missing, 13, http.StatusConflict, "decided and finished, but for robots that are off, held or failed"},
	{Interrupted, 130, 499, "interrupted; what the swarm does is not affected"},
}

// Codes returns the table of codes, sorted by exit code.
func Codes() []CodeInfo { return slices.Clone(codes) }

// Info returns the table row for c, or the row for Failed if c is unknown.
func (c Code) Info() CodeInfo {
	for _, i := range codes {
		if i.Code == c {
			return i
		}
	}
	return codes[1]
}

// ProblemSchema is the schema of a Problem.
const ProblemSchema = "starling.problem/v1"

// A Problem is an error with a suggested next step. It is the body of every error response.
type Problem struct {
	Schema string `json:"schema"`
	Code   Code   `json:"code"`
	Reason string `json:"reason"` // what happened and why
	Next   string `json:"next"`   // suggested next step; may be empty
	status int
	cause  error
}

// Error returns the reason and the suggested next step.
func (p *Problem) Error() string {
	if p.Next == "" {
		return p.Reason
	}
	return p.Reason + "; next: " + p.Next
}

// Unwrap returns the underlying error. That error is not sent over the API, so Unwrap returns nil
// for a Problem that was received from another process.
func (p *Problem) Unwrap() error { return p.cause }

// causes maps errors to a code and a suggested next step. The first match wins.
var causes = []struct {
	err  error
	code Code
	next string
}{
	{node.ErrDamaged, Usage, "restore the file from a copy of the disk, or join as a new member: sudo starling join INVITE --service --anew"},
	{node.ErrNotReady, Unreachable, "starling status"},
	{node.ErrNotOperator, Refused, "run it on the operator's laptop, while its agent runs: starling agent; if that is lost: starling restore --help"},
	{node.ErrClock, Refused, "set the clock: sudo timedatectl set-ntp true; if it is right, with today's date: starling key renew --today DATE"},
	{node.ErrNoMember, Usage, "starling node ls"},
	{node.ErrNobodyThere, Unreachable, "name another machine that runs starling: its address stands in its own starling status"},
	{node.ErrNoAnswer, Partly, "see whether it is on and within reach: starling node ls"},
	{node.ErrNotSpoken, Refused, "try again in a minute; else update Starling there, or log in to it"},
	{node.ErrNoMetrics, Refused, "update starling there"},
	{node.ErrMetricsUnheard, Partly, "see whether it is on and within reach: starling node ls"},
	{node.ErrNoRollout, Usage, "starling rollout ls"},
	{node.ErrNoImage, Usage, "give the agent the image: starling release import FILE.star"},
	{node.ErrNoRelease, Usage, "starling release ls"},
	{node.ErrNeeded, Refused, "it can go when another release has taken its place"},
	{node.ErrBlocked, Refused, "ask the operator for another release; to keep this robot still until then: starling program stop"},
	{node.ErrNoDocument, Usage, "try again when more members are reachable"},
	{node.ErrNotJoined, Usage, "starling join FILE"},
	{node.ErrLocked, Locked, "ask that node: starling status; to end it, if it is the service: sudo systemctl stop starlingd"},
	{ErrInUse, Locked, "stop the other process, or set another socket under api:"},
	{node.ErrPortTaken, Usage, "stop the other process, or choose another port under listen: (who has it: sudo ss -tulpn)"},
	{node.ErrNoQuorum, NoQuorum, "starling status: it says which robots must be on"},
	{node.ErrOvertaken, Refused, "do it again, upon what is published now: starling ship, or starling release sign FILE"},
	{node.ErrProposal, Refused, "starling rollout explain"},
	{node.ErrRefused, Refused, "ask the operator for a new invite: starling invite"},
	{bundle.ErrNotBundle, Usage, "name a .star file; make one: starling release build"},
	{envelope.ErrUnsigned, BadSignature, "sign it with the right key"},
	{trust.ErrUnsigned, BadSignature, "sign it with the owner keys that are missing"},
	{trust.ErrRoot, BadSignature, "this is another owner's; look for the right file"},
	{trust.ErrNotListed, BadSignature, "publish it first, or fetch newer trust metadata"},
	{manifest.ErrDigest, BadSignature, "fetch or build the file again"},
	{trust.ErrRollback, Refused, "fetch the current trust metadata and try again"},
	{trust.ErrFork, Refused, "somebody else published first: fetch the current trust metadata and publish again"},
	{trust.ErrLeap, Refused, "an operator's key may be in wrong hands: rotate it"},
	{halt.ErrOld, Refused, "sign a token with a higher counter"},
	{install.ErrGateMode, Usage, "starling lock show"},
	{install.ErrLease, Usage, "give an owner's name and a time of at most a day"},
	{store.ErrFull, Failed, "make room on the disk"},
	{config.ErrConfig, Usage, "correct the configuration"},
	{node.ErrConfig, Usage, "correct the configuration"},
	{join.ErrInvite, Usage, "ask the operator for a new invite: starling invite"},
	{node.ErrRequest, Usage, ""},
	{canonical.ErrFuture, Usage, "update starling"},
	{canonical.ErrMalformed, Usage, "look for the right file"},
	{trust.ErrMalformed, Usage, "look for the right file"},
	{context.DeadlineExceeded, TimedOut, "try again, or give it more time"},
	{context.Canceled, Interrupted, ""},
}

// notFound lists the errors that map to HTTP status 404.
var notFound = []error{node.ErrNoMember, node.ErrNoRollout, node.ErrNoRelease, node.ErrNoDocument}

// ProblemOf converts err into a Problem. It returns nil if err is nil.
func ProblemOf(err error) *Problem {
	if err == nil {
		return nil
	}
	var p *Problem
	if errors.As(err, &p) {
		return p
	}
	p = &Problem{Schema: ProblemSchema, Code: Failed, Reason: err.Error(), cause: err}
	var damaged *bundle.DamagedError // takes precedence over the wrapped error, because the user can replace the file
	if errors.As(err, &damaged) {
		p.Code, p.Next = BadSignature, "copy the file again from where it was built"
		p.status = p.Code.Info().HTTP
		return p
	}
	for _, c := range causes {
		if errors.Is(err, c.err) {
			p.Code, p.Next = c.code, c.next
			break
		}
	}
	if errors.Is(err, syscall.EROFS) { // the same advice applies to every failed write
		p.Next = "sudo mount -o remount,rw / (or the disk that findmnt -O ro names), and on a robot: sudo systemctl restart starlingd"
	}
	p.status = p.Code.Info().HTTP
	for _, e := range notFound {
		if errors.Is(err, e) {
			p.status = http.StatusNotFound
		}
	}
	return p
}

// ExitCode returns the process exit code for err.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	return ProblemOf(err).Code.Info().Exit
}
