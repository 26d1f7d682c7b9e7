package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/wording"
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
	{Done, 0, http.StatusOK, "success, or the awaited condition was reached"},
	{Failed, 1, http.StatusInternalServerError, "general failure"},
	{Usage, 2, http.StatusBadRequest, "invalid usage or configuration, or not found"},
	{Halted, 3, http.StatusConflict, "the rollout was aborted or rolled back"},
	{Waiting, 4, http.StatusConflict, "the rollout is paused or held, and needs an operator"},
	{TimedOut, 5, http.StatusGatewayTimeout, "the command timed out; a rollout in progress continues"},
	{NoQuorum, 6, http.StatusServiceUnavailable, "no quorum: too few voters are reachable"},
	{Unreachable, 7, http.StatusServiceUnavailable, "the agent is unreachable, or has not joined a swarm yet"},
	{BadSignature, 8, http.StatusUnprocessableEntity, "a signature or hash is invalid"},
	{Refused, 9, http.StatusConflict, "not permitted, revoked, blocked, or a conflicting change"},
	{Threshold, 10, http.StatusConflict, "a simulation or rehearsal exceeded a threshold"},
	{Partly, 11, http.StatusConflict, "partial success: some robots were unreachable"},
	{Locked, 12, http.StatusLocked, "another process is using the directory or the socket"},
	{Missing, 13, http.StatusConflict, "completed with robots pending (offline, waiting or failed)"},
	{Interrupted, 130, 499, "the command was interrupted; the swarm is not affected"},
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
	// Cause identifies the error for programs, more precisely than Code. Its code is "other" if there is
	// no more precise one. Older agents omit it.
	Cause  *cause.Cause `json:"cause,omitempty"`
	status int
	err    error
}

// Error returns the reason and the suggested next step.
func (p *Problem) Error() string {
	if p.Next == "" {
		return p.Reason
	}
	return p.Reason + "; next: " + p.Next
}

// Unwrap returns the underlying error. Only the Cause of that error is sent over the API, so a Problem
// from another process matches only errors that have a cause, such as node.ErrOvertaken or halt.ErrOld.
func (p *Problem) Unwrap() error {
	if p.err == nil && p.Cause != nil && p.Cause.Code != cause.Other {
		return cause.Errorf(*p.Cause, "%s", p.Reason)
	}
	return p.err
}

// causes maps errors to a code and a suggested next step. The first match wins.
var causes = []struct {
	err  error
	code Code
	next string
}{
	{node.ErrDamaged, Usage, "restore the file from a backup, or join as a new member: sudo starling join INVITE --service --rejoin"},
	{node.ErrNotReady, Unreachable, "starling status"},
	{node.ErrNotOperator, Refused, "run the command on the operator's laptop while starling agent is running; if the laptop is lost, see: starling restore --help"},
	{node.ErrClock, Refused, "set the clock (sudo timedatectl set-ntp true), or if the date is correct, run: starling key renew --today DATE"},
	{node.ErrNoMember, Usage, "starling node ls"},
	{node.ErrNobodyThere, Unreachable, "try the address of another member, which starling status shows on that member"},
	{nodeerr.ErrRelayLost, Partly, "check the power and the network connection of the relay; the member may still be running, and reconnects automatically"},
	{node.ErrNoAnswer, Partly, "check that the member is online (starling node ls), and test the connection: starling doctor ROBOT"},
	{node.ErrNotSpoken, Refused, "try again in a minute; if that fails, update Starling on that member, or log in to it"},
	{node.ErrNoMetrics, Refused, "update Starling on that member"},
	{node.ErrMetricsUnheard, Partly, "check that the member is online: starling node ls"},
	{node.ErrNoRollout, Usage, "starling rollout ls"},
	{node.ErrNoImage, Usage, "import the release: starling release import FILE.star"},
	{node.ErrNoRelease, Usage, "starling release ls"},
	{node.ErrNeeded, Refused, "remove the release after another release has replaced it"},
	{node.ErrBlocked, Refused, "ask the operator for another release; to stop the program until then, run: starling program stop"},
	{node.ErrNoDocument, Usage, "try again when more members are reachable"},
	{node.ErrNotJoined, Usage, "starling join FILE"},
	{node.ErrLocked, Locked, "check the running node with starling status; to stop the service, run: sudo systemctl stop starlingd"},
	{ErrInUse, Locked, "stop the other process, or set another socket path with \"api\" in the configuration"},
	{node.ErrPortTaken, Usage, "stop the other process, or set another port with \"listen\" in the configuration; to find the process, run: sudo ss -tulpn"},
	{node.ErrNoQuorum, NoQuorum, "to see which voters are unreachable, run: starling status; " + wording.ChooseVotersHint},
	{node.ErrOvertaken, Refused, "run the command again, so that it applies to the latest published state"},
	{node.ErrProposal, Refused, "starling rollout explain"},
	{node.ErrRefused, Refused, "ask the operator for a new invite: starling invite"},
	{bundle.ErrNotBundle, Usage, "pass a .star file; to create one, run: starling release build"},
	{envelope.ErrUnsigned, BadSignature, "sign the document with an authorized key"},
	{trust.ErrUnsigned, BadSignature, "sign the document with the missing owner keys"},
	{trust.ErrRoot, BadSignature, "the file belongs to another owner: check that it is the right file for this swarm"},
	{trust.ErrWithdrawn, Refused, "choose another release from starling release ls, or ship a new version"},
	{trust.ErrForbidden, Refused, "check the keys and roles with: starling key ls"},
	{trust.ErrNotListed, BadSignature, "sign and publish the release first, or get newer trust metadata"},
	{manifest.ErrDigest, BadSignature, "download or build the file again"},
	{store.ErrDamaged, BadSignature, "import the release's .star file, or ship the same files again; to check all images, run: starling store verify"},
	{trust.ErrRollback, Refused, "get the current trust metadata and try again"},
	{trust.ErrFork, Refused, "another operator published first: get the current trust metadata and publish again"},
	{trust.ErrLeap, Refused, "an operator key may be compromised; to replace it, run: starling key rotate operator"},
	{halt.ErrOld, Refused, "run the command again, so that it is signed with a higher counter"},
	{install.ErrGateMode, Usage, "starling lock show"},
	{install.ErrLeaseLost, Refused, "an update may have begun; to continue, request a new hold or permit"},
	{install.ErrLease, Usage, "specify a name for the lock holder (--owner), and a duration of at most 24h"},
	{store.ErrFull, Failed, "free some disk space"},
	{config.ErrConfig, Usage, "correct the configuration"},
	{node.ErrConfig, Usage, "correct the configuration"},
	{join.ErrInvite, Usage, "ask the operator for a new invite: starling invite"},
	{node.ErrRequest, Usage, ""},
	{canonical.ErrFuture, Usage, "update Starling"},
	{canonical.ErrMalformed, Usage, "check that this is the right file"},
	{trust.ErrMalformed, Usage, "check that this is the right file"},
	{context.DeadlineExceeded, TimedOut, "try again, or increase the timeout"},
	{context.Canceled, Interrupted, ""},
}

// notFound lists the errors that map to HTTP status 404.
var notFound = []error{node.ErrNoMember, node.ErrNoRollout, node.ErrNoRelease, node.ErrNoDocument}

// ProblemOf converts err into a Problem. It returns nil if err is nil.
func ProblemOf(err error) *Problem {
	if err == nil {
		return nil
	}
	if p, ok := errors.AsType[*Problem](err); ok {
		return p
	}
	p := &Problem{Schema: ProblemSchema, Code: Failed, Reason: err.Error(), err: err}
	if c := cause.Of(err); c.Code != "" {
		p.Cause = &c
	}
	// Damage takes precedence over the wrapped error, because the user can replace the file.
	if _, ok := errors.AsType[*bundle.DamagedError](err); ok {
		p.Code, p.Next = BadSignature, "copy the file again from the machine that built it"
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
		p.Next = "remount the file system: sudo mount -o remount,rw / (findmnt -O ro lists the read-only mounts); then, on a robot: sudo systemctl restart starlingd"
	}
	p.status = p.Code.Info().HTTP
	if slices.ContainsFunc(notFound, func(e error) bool { return errors.Is(err, e) }) {
		p.status = http.StatusNotFound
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

// usageIfUnknown lists the POST routes whose absence in an older agent has the released code Usage.
var usageIfUnknown = []string{
	"/v1/audit", "/v1/level", "/v1/logs", "/v1/metrics", "/v1/operator-key", "/v1/power", "/v1/preserve", "/v1/program", "/v1/reach", "/v1/withdrawals",
}

// readProblem decodes the Problem in an error response. It is the only place where the texts of a
// released agent become a cause, and where an older agent is detected.
func readProblem(resp *http.Response) error {
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxJSON))
	p := &Problem{status: resp.StatusCode}
	if err == nil {
		err = json.Unmarshal(data, p)
	}
	if err != nil || p.Schema != ProblemSchema {
		return &Problem{Schema: ProblemSchema, Code: Failed, Reason: "the agent responded with " + resp.Status}
	}
	if p.Cause == nil {
		p.Cause = new(legacy.Problem(string(p.Code), p.Reason))
	}
	if !isOlderAgent(p) {
		return p
	}
	p.Reason = "the agent runs an older version of Starling that does not support this command"
	p.Next = "update Starling and restart the agent, or use another member's agent with --addr"
	p.err = &cause.Error{Cause: *p.Cause, Err: node.ErrNotSpoken}
	if q := resp.Request; q.Method != http.MethodPost || !slices.Contains(usageIfUnknown, q.URL.Path) {
		p.Code = Refused
	}
	return p
}

// isOlderAgent reports whether err means that the agent is too old for the request.
func isOlderAgent(err error) bool { return cause.Of(err).Code == cause.OlderAgent }
