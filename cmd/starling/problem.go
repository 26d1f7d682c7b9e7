package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/join"
)

// outcome ends the program with a code after everything was said: a rollout that
// was taken back is no error of the command that waited for it.
type outcome struct{ code api.Code }

func (o outcome) Error() string { return string(o.code) }

// exited ends the program with the code of another one that has said everything.
type exited int

func (e exited) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// usageError is a complaint about how a command was called.
func usageError(reason string) error { return problem(api.Usage, "", "%s", reason) }

// problem says what happened and why, and in next what to do.
func problem(code api.Code, next, format string, args ...any) error {
	return newProblem(code, next, format, args...)
}

func newProblem(code api.Code, next, format string, args ...any) *api.Problem {
	return &api.Problem{Schema: api.ProblemSchema, Code: code, Reason: fmt.Sprintf(format, args...), Next: next}
}

// causes are errors that arise here and not in the agent, which package api does
// not know. The first match counts.
var causes = []struct {
	err  error
	code api.Code
	next string
}{
	{trust.ErrPassphrase, api.Usage, "type it again, or name the right file with --passphrase-file"},
	{trust.ErrKeyFile, api.Usage, "restore the key file from its copy"},
	{trust.ErrTaken, api.Refused, "starling release build with a new version and a higher --counter"},
	{trust.ErrSigner, api.Refused, "look for the key file of this swarm: --dir"},
	{rollout.ErrPlan, api.Usage, "change the plan's flags"},
	{rollout.ErrImpossible, api.Usage, "change the plan's flags"},
	{rollout.ErrExpired, api.Refused, "make a new plan: starling rollout plan"},
	{manifest.ErrInvalid, api.Usage, "correct what it names and build again"},
	{bundle.ErrPlatforms, api.Usage, "build one --variant per platform: --variant arm=PATH,platform=linux/arm64"},
	{join.ErrInvite, api.Usage, "ask the operator for a new invite: starling invite"},
	{canonical.ErrTooLarge, api.Usage, "check that it is the right input, and within the limits in the manual"},
	{bounded.ErrTooLarge, api.Usage, ""},
	{fs.ErrNotExist, api.Usage, "check the path"},
	{syscall.ENOSPC, api.Failed, "make room on the disk, or write to another"},
	{syscall.EFBIG, api.Failed, "a stick with FAT holds no file of 4 GiB: write it to this disk, and then: split -b 4000M -d -a 1 --numeric-suffixes=1 FILE.star /media/stick/FILE.star."},
	{fs.ErrPermission, api.Failed, "check who owns it"},
}

// problemOf puts an error into the form in which it is shown.
func problemOf(err error) *api.Problem {
	var p *api.Problem
	if errors.As(err, &p) {
		for _, c := range causes {
			if p.Next == "" && errors.Is(p, c.err) { // it arose here, in the client
				told := *p
				told.Next = c.next
				return &told
			}
		}
		return p
	}
	var faulty *bundle.FaultsError
	if errors.As(err, &faulty) {
		return faultsProblem(faulty)
	}
	var damaged *bundle.DamagedError // it may wrap a cause below, of which a person can mend nothing
	for _, c := range causes {
		if errors.Is(err, c.err) && !errors.As(err, &damaged) {
			return &api.Problem{Schema: api.ProblemSchema, Code: c.code, Reason: err.Error(), Next: c.next}
		}
	}
	p = api.ProblemOf(err)
	if p.Reason == context.DeadlineExceeded.Error() {
		p.Reason = "the time that --timeout gives is over"
	}
	return p
}

// end shows err, if any, and returns the exit code.
func (c *cli) end(err error) int {
	if err == nil {
		return api.Done.Info().Exit
	}
	var o outcome
	if errors.As(err, &o) {
		return o.code.Info().Exit
	}
	var code exited
	if errors.As(err, &code) {
		return int(code)
	}
	p := c.explainUnreachable(problemOf(err))
	if c.json {
		c.printJSON(p)
		return p.Code.Info().Exit
	}
	fmt.Fprintf(c.err, "error: %s\n", plain.Message(p.Reason))
	if p.Next != "" {
		fmt.Fprintf(c.err, "→ %s\n", plain.Message(p.Next))
	}
	return p.Code.Info().Exit
}

// ended is the error of a wait that ctx has ended; the text says what is still true.
func ended(ctx context.Context, format string, args ...any) error {
	p := api.ProblemOf(ctx.Err())
	return problem(p.Code, p.Next, format, args...)
}
