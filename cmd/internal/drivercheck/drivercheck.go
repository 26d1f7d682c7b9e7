// Package drivercheck is a conformance test for driver scripts (see install.Script). It exercises a
// script as a robot would over months: releases are installed, committed and rolled back, calls are
// killed halfway, and slots are damaged.
//
//	findings, err := drivercheck.Run(ctx, drivercheck.Config{Script: path, Dir: scratch})
//
// The script is called by the same code as on a robot. This package writes only to Config.Dir, but
// the script is not confined.
package drivercheck

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// Component is the component name that is passed to the script.
const Component = manifest.DefaultComponent

const (
	// laterPause is the delay before retrying a script that requests a later call, and laterLimit
	// the total time for retries. Robots wait longer.
	laterPause = 500 * time.Millisecond
	laterLimit = time.Minute
	// SlowStatus is the time limit of a status call. Robots call status every 10 s and before each
	// start.
	SlowStatus = 2 * time.Second
	// settle is how long a program may take to start or exit after the script has returned.
	settle = 5 * time.Second
	// endLimit is the timeout of the final call, which stops what the script has started.
	endLimit = 10 * time.Second
)

// A Result is the outcome of one clause.
type Result string

// The results. A clause is Skipped if it depends on a failed clause or needs the package's own test
// programs.
const (
	Passed  Result = "holds"
	Failed  Result = "fails"
	Skipped Result = "skipped"
)

// A Finding is the outcome of testing one clause of the contract.
type Finding struct {
	Clause  string // the requirement, as a sentence
	Result  Result
	Problem string // what went wrong; empty if the clause holds
	Advice  string // how to fix it
}

// Config configures a conformance test.
type Config struct {
	// Script is the absolute path of the script.
	Script string
	// Dir is an empty directory for slots, images and programs.
	Dir string
	// Release is a directory, archive or .star file to use as the image of all releases. If it is
	// empty, the releases are small test programs that this package monitors.
	Release string
	// Told, if set, is called with each finding as soon as it is known.
	OnFinding func(Finding)
}

// A violation is the error for a clause that does not hold.
type violation struct{ what, advice string }

func (b *violation) Error() string { return b.what }

// A tester calls the script in the same way as a robot.
type tester struct {
	d        *install.Script
	images   images
	programs *programs // nil if Config.Release is set
	releases [2]install.Payload
}

// Run tests all requirements of the driver protocol in order, and returns a finding for each. A
// test that exceeds the deadline of ctx fails. If ctx is cancelled, only the findings so far are
// returned. An error means that testing could not start, or that a program started by the tests is
// still running.
func Run(ctx context.Context, cfg Config) ([]Finding, error) {
	d, err := install.NewScript(install.ScriptConfig{Path: cfg.Script, Root: filepath.Join(cfg.Dir, "slots"), Component: Component, Every: 100 * time.Millisecond})
	if err != nil {
		return nil, err
	}
	p := &tester{d: d, images: images{dir: cfg.Dir}}
	if cfg.Release == "" {
		if p.programs, err = newPrograms(filepath.Join(cfg.Dir, "programs")); err != nil {
			return nil, err
		}
	}
	defer p.images.close()
	for s := range p.releases {
		if p.releases[s], err = p.prepare(ctx, update.Slot(s), cfg.Release); err != nil {
			return nil, err
		}
	}
	findings := p.testClauses(ctx, cfg.OnFinding)
	return findings, p.end(ctx)
}

// prepare builds the release for slot s and writes its image to the slot.
func (p *tester) prepare(ctx context.Context, s update.Slot, from string) (install.Payload, error) {
	r := install.Payload{Slot: s, Component: Component, Release: manifest.Ref{Version: []string{"1.0", "1.1"}[s]}}
	if p.programs != nil {
		var err error
		if from, err = p.programs.write(s); err != nil {
			return r, err
		}
	}
	if err := p.images.open(ctx, s, from); err != nil {
		return r, err
	}
	r.Manifest = p.images.of[s].manifest.Digest()
	r.Release.Digest = manifest.Sum([]byte(r.Release.Version))
	r.Run = p.images.of[s].run
	return r, p.images.write(ctx, s, p.d.SlotDir(s))
}

func (p *tester) testClauses(ctx context.Context, onFinding func(Finding)) []Finding {
	var out []Finding
	lost := false // the preconditions of the remaining clauses cannot be met
	for _, c := range p.clauses() {
		f := Finding{Clause: c.text, Result: Skipped}
		switch {
		case lost:
			f.Problem = "depends on an earlier check that failed"
		case c.watched && p.programs == nil:
			f.Problem, f.Advice = "requires the built-in test program", "to run this check, omit --release"
		default:
			f = findingOf(ctx, c, c.test(ctx))
			if errors.Is(ctx.Err(), context.Canceled) { // interrupted by the user
				return out
			}
			if f.Result == Failed {
				lost = c.base || p.recover(ctx) != nil
			}
		}
		out = append(out, f)
		if onFinding != nil {
			onFinding(f)
		}
	}
	return out
}

// findingOf converts the test result for one protocol requirement to a Finding.
func findingOf(ctx context.Context, c clause, err error) Finding {
	f := Finding{Clause: c.text, Result: Passed}
	if err == nil {
		return f
	}
	f.Result, f.Problem, f.Advice = Failed, err.Error(), c.advice
	var b *violation
	switch {
	case ctx.Err() != nil:
		f.Problem, f.Advice = fmt.Sprintf("the script timed out (%v)", err), "make sure that every verb exits, or increase --timeout for a slow script"
	case errors.As(err, &b):
		f.Advice = b.advice
	case errors.Is(err, install.ErrUnsafe):
		f.Advice = "exit code 22 means that the robot is not in a safe state: put it into a safe state, then run the check again"
	case errors.Is(err, install.ErrLater):
		f.Advice = "exit code 21 requests a later retry: meet the condition that the script waits for, then run the check again"
	case errors.Is(err, install.ErrStopped):
		f.Advice = `status reports "stopped", which prevents any start: follow the instructions in the "stopped" field to start the program, then run the check again`
	}
	return f
}

// retryLater calls f again for as long as f returns install.ErrLater. Robots retry in the same way.
func retryLater(ctx context.Context, f func(context.Context) error) error {
	retrying, cancel := context.WithTimeout(ctx, laterLimit)
	defer cancel()
	for {
		if err := f(ctx); !errors.Is(err, install.ErrLater) || !async.Sleep(retrying, laterPause) {
			return err
		}
	}
}

func (p *tester) install(ctx context.Context, s update.Slot) error {
	return retryLater(ctx, func(ctx context.Context) error { return p.d.Install(ctx, p.releases[s]) })
}

func (p *tester) activate(ctx context.Context, s update.Slot, back bool) error {
	err := retryLater(ctx, func(ctx context.Context) error { return p.d.Activate(ctx, p.releases[s], back) })
	var script *install.ScriptError
	if p.programs != nil && errors.As(err, &script) && script.Unwrap() == nil && strings.HasSuffix(script.Name, " "+string(install.VerbVerify)) {
		return &violation{err.Error(), "the activated program is not running: " + ownSession}
	}
	return err
}

func (p *tester) commit(ctx context.Context, s update.Slot) error {
	return retryLater(ctx, func(ctx context.Context) error { return p.d.Commit(ctx, p.releases[s]) })
}

func (p *tester) stop(ctx context.Context) error { return retryLater(ctx, p.d.Stop) }

// expectRunning returns nil if slot s is running and is selected for the next boot, and no other
// program is running.
func (p *tester) expectRunning(ctx context.Context, s update.Slot) error {
	f, err := p.d.Find(ctx)
	switch {
	case err != nil:
		return err
	case !f.Running || f.Slot != s:
		return &violation{describeMismatch("running", f.Slot, f.Running, s), `set "running" to the slot that the program was started from, after checking that the program is alive`}
	case !f.Linked || f.Link != s:
		return &violation{describeMismatch("slot", f.Link, f.Linked, s), `set "slot" to the slot of the last "activate" or "revert" call`}
	}
	return p.programs.awaitOnly(ctx, s)
}

// expectStopped returns nil if no program is running.
func (p *tester) expectStopped(ctx context.Context) error {
	f, err := p.d.Find(ctx)
	if err != nil {
		return err
	}
	if f.Running {
		return &violation{fmt.Sprintf("status reports slot %s as running, expected no running slot", f.Slot), `revert without a slot must stop the program, and status must then print an empty "running"`}
	}
	return p.programs.awaitNone(ctx)
}

// describeMismatch describes a status key that has the wrong value.
func describeMismatch(key string, s update.Slot, there bool, want update.Slot) string {
	is := ""
	if there {
		is = s.String()
	}
	return fmt.Sprintf("status reports %q as %q, expected %q", key, is, want)
}

// recover restores the state that the tests start from: slot a is running, and slot b is intact and
// installed.
func (p *tester) recover(ctx context.Context) error {
	if err := p.checkRevert(ctx); err != nil {
		return err
	}
	return p.reinstallB(ctx)
}

func (p *tester) checkRevert(ctx context.Context) error {
	if err := p.activate(ctx, update.A, true); err != nil {
		return err
	}
	return p.expectRunning(ctx, update.A)
}

func (p *tester) reinstallB(ctx context.Context) error {
	if err := p.images.write(ctx, update.B, p.d.SlotDir(update.B)); err != nil {
		return err
	}
	return p.install(ctx, update.B)
}

// end stops everything that the script has started, even if ctx has ended.
func (p *tester) end(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endLimit)
	defer cancel()
	_ = p.d.Stop(ctx) // a clause has already tested stopping
	return p.programs.end(ctx)
}
