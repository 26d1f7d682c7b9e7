// Package problem creates the errors that commands report, and maps other errors to them.
package problem

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// Outcome ends the program with a code and no message, because the command has printed its result.
// For example, a rolled-back rollout is not an error of the command that waited for it.
type Outcome struct{ Code api.Code }

// Error implements error.
func (o Outcome) Error() string { return string(o.Code) }

// ExitStatus ends the program with the exit status of a child process that has printed its own
// messages.
type ExitStatus int

// Error implements error.
func (e ExitStatus) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// Usage returns an error about how a command was invoked.
func Usage(reason string) error { return New(api.Usage, "", "%s", reason) }

// New returns an error with a code, a hint on what to do next, and a formatted reason.
func New(code api.Code, next, format string, args ...any) error {
	return Make(code, next, format, args...)
}

// Make is like New, but returns the concrete type.
func Make(code api.Code, next, format string, args ...any) *api.Problem {
	return &api.Problem{Schema: api.ProblemSchema, Code: code, Reason: fmt.Sprintf(format, args...), Next: next}
}

// Because is like New, and gives the error a cause, by which a calling command can recognize it.
func Because(why cause.Code, code api.Code, next, format string, args ...any) *api.Problem {
	p := Make(code, next, format, args...)
	p.Cause = &cause.Cause{Code: why}
	return p
}

// causes assigns a code and a hint to the errors that arise in the command itself, and that package
// api therefore does not know. The first match wins.
var causes = []struct {
	err  error
	code api.Code
	next string
}{
	{trust.ErrPassphrase, api.Usage, "try again with the correct passphrase, or check --passphrase-file"},
	{trust.ErrKeyFile, api.Usage, "restore the key file from a backup"},
	{trust.ErrWithdrawn, api.Refused, "build the release with a new --version"},
	{trust.ErrTaken, api.Refused, "build the release with a new --version and a higher --counter"},
	{trust.ErrFull, api.Refused, "start an agent of this version, so that old releases can be removed, and run the command again: starling agent"},
	{trust.ErrSigner, api.Refused, "select the directory that holds this swarm's keys with --dir"},
	{rollout.ErrPlan, api.Usage, "change the plan's flags"},
	{rollout.ErrImpossible, api.Usage, "change the plan's flags"},
	{rollout.ErrExpired, api.Refused, "create a new plan: starling rollout plan"},
	{manifest.ErrInvalid, api.Usage, "fix the reported problem and build again"},
	{bundle.ErrPlatforms, api.Usage, "build one --variant per platform: --variant arm=PATH,platform=linux/arm64"},
	{join.ErrInvite, api.Usage, "ask the operator for a new invite: starling invite"},
	{canonical.ErrTooLarge, api.Usage, "check that the input is the right file, and is within the limits listed in the manual"},
	{bounded.ErrTooLarge, api.Usage, ""},
	{fs.ErrNotExist, api.Usage, "check the path"},
	{syscall.ENOSPC, api.Failed, "free some disk space, or write to another disk"},
	{syscall.EFBIG, api.Failed, "a FAT drive cannot hold files of 4 GiB or more; write the file to a local disk, then run (with gsplit from GNU coreutils on macOS): split -b 4000M -d -a 1 --numeric-suffixes=1 FILE.star /media/stick/FILE.star."},
	{fs.ErrPermission, api.Failed, "check the file's owner and permissions"},
}

// Of converts any error into the form that is shown to users, with a code and a hint.
func Of(err error) *api.Problem {
	var p *api.Problem
	if errors.As(err, &p) {
		for _, c := range causes {
			if p.Next == "" && errors.Is(p, c.err) { // the error arose in the client, not in the agent
				told := *p
				told.Next = c.next
				return &told
			}
		}
		return p
	}
	if faulty, ok := errors.AsType[*bundle.FaultsError](err); ok {
		return faultsProblem(faulty)
	}
	p = api.ProblemOf(err)           // wraps err, so that callers can still match it
	var damaged *bundle.DamagedError // it may wrap one of the causes, whose hint would be misleading
	for _, c := range causes {
		if errors.Is(err, c.err) && !errors.As(err, &damaged) {
			p.Code, p.Next, p.Cause = c.code, c.next, nil
			return p
		}
	}
	if err == context.DeadlineExceeded { // nothing has added to its text
		p.Reason = timedOut
	}
	return p
}

const timedOut = "the command timed out (see --timeout)"

// Display returns p for printing, or a reworded copy. Code must not match the text of the result.
func Display(p *api.Problem) *api.Problem {
	shown := *p
	switch shown.Reason = legacy.RewordError(p.Reason); p.Reason { // external text: package context
	case context.Canceled.Error():
		shown.Reason = "the command was interrupted"
	case context.DeadlineExceeded.Error():
		shown.Reason = timedOut
	}
	if shown.Reason == p.Reason {
		return p // errors.Is still matches it
	}
	return &shown
}

// Ended returns the error for a wait that ended because ctx is done. The message should describe
// the state in which the command leaves the operation.
func Ended(ctx context.Context, format string, args ...any) error {
	p := api.ProblemOf(ctx.Err())
	return New(p.Code, p.Next, format, args...)
}

// faultsProblem converts the errors that prevent a build into one api.Problem. A single error is
// shown like any other problem. Several errors are shown as a list, each with its own advice.
func faultsProblem(e *bundle.FaultsError) *api.Problem {
	if len(e.Faults) == 1 {
		f := &e.Faults[0]
		return Make(api.Failed, f.Advice, "image %s: %s", f.Image, f.Text())
	}
	images := lists.Map(e.Faults, func(f bundle.Fault) string { return human.ShellQuote(f.Image) })
	return Make(api.Failed, "to list all affected files and to check your fixes, run: starling release check "+strings.Join(slices.Compact(images), " "), "%v", e)
}

// HasCode reports whether err is a problem with one of the codes.
func HasCode(err error, codes ...api.Code) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && slices.Contains(codes, p.Code)
}

// Declined returns the error of a command whose prompt was interrupted or not confirmed.
func Declined() error { return New(api.Interrupted, "", "canceled, nothing was changed") }

// Recording adds a hint to an error about the file of a recording.
func Recording(err error) error {
	switch {
	case errors.Is(err, viewmodel.ErrInUse):
		return New(api.Locked, "stop the other starling record process, or choose another file", "%v", err)
	case errors.Is(err, viewmodel.ErrNotRecording), errors.Is(err, viewmodel.ErrTruncated), errors.Is(err, viewmodel.ErrOtherSwarm):
		return New(api.Usage, "choose another file (this file was not modified)", "%v", err)
	}
	return err
}
