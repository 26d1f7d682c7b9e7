package drivercheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/update"
)

// A clause is one requirement of the driver protocol, with its test. Except for the first few
// clauses, each test starts with slot a running and committed, and slot b installed.
type clause struct {
	text    string
	test    func(context.Context) error
	advice  string // shown if the script's own error has no specific advice
	base    bool   // if it fails, all later clauses are skipped
	watched bool   // requires the package's own test programs
}

const (
	readInput  = "read the verb from the first argument and the slot from the JSON object on standard input, and exit with 0 only on success"
	lookFirst  = `validate slot_dir during "install", before the program is stopped: test -s "$slot_dir/run"`
	finishWork = "make the verb idempotent: a robot repeats it after a crash, so it must complete the work of an interrupted call"
)

func (p *tester) clauses() []clause {
	spoiled := func(spoil func(string) error) func(context.Context) error {
		return func(ctx context.Context) error { return p.checkRejectsDamage(ctx, spoil) }
	}
	all := []clause{
		{text: "\"status\" responds quickly and reports no running program", test: p.checkInitialStatus, base: true,
			advice: `print one JSON object on standard output, {"slot":"a","committed":"a","running":"a"}, with an empty string for no slot, and print everything else on standard error`},
		{text: "the first release is installed and runs", test: p.checkFirstRelease, base: true, advice: readInput},
		{text: "\"revert\" without a slot stops the first release", test: p.checkRevertToNothing, advice: readInput},
		{text: "\"commit\" marks the slot, and \"status\" reports it as committed", test: p.checkCommit, advice: readInput},
		{text: "a second release is installed while the first runs", test: p.checkInstallWhileRunning, advice: "\"install\" must only prepare the slot, without stopping the running program"},
		{text: "\"activate\" replaces the first release with the second", test: p.checkActivate, advice: readInput},
		{text: "\"verify\" fails for the slot that is not running", test: p.checkVerify, advice: readInput},
		{text: "\"revert\" runs the first release again", test: p.checkRevert, advice: readInput},
	}
	for _, r := range []repeated{
		{install.VerbInstall, update.B, update.A, update.A},
		{install.VerbActivate, update.B, update.A, update.B},
		{install.VerbVerify, update.B, update.B, update.B},
		{install.VerbRevert, update.A, update.B, update.A},
		{install.VerbCommit, update.A, update.A, update.A},
		{install.VerbStatus, update.A, update.A, update.A},
	} {
		all = append(all, clause{text: `"` + string(r.verb) + "\" can be repeated, even after it was killed halfway", advice: finishWork,
			test: func(ctx context.Context) error { return p.checkIdempotent(ctx, r) }})
	}
	return append(all,
		clause{text: "an empty slot is rejected, and the current program keeps running", test: spoiled(clearDir), advice: lookFirst},
		clause{text: "a slot with truncated files is rejected, and the current program keeps running", test: spoiled(truncateFiles), advice: lookFirst},
		clause{text: "\"status\" detects that the program has exited, and \"activate\" restarts it", test: p.checkExitDetected, advice: readInput, watched: true},
		clause{text: "\"revert\" without a slot stops the committed release, or refuses with exit code 22", test: p.checkStop, advice: readInput},
	)
}

// checkInitialStatus checks the first call of the driver's "status" subcommand. As a newly
// installed robot would, it stops any program that is left from an earlier attempt.
func (p *tester) checkInitialStatus(ctx context.Context) error {
	took, err := p.fastestStatus(ctx)
	if err != nil {
		return err
	}
	if took > SlowStatus {
		return &violation{fmt.Sprintf("\"status\" is too slow: it takes %s", took.Round(time.Millisecond)),
			fmt.Sprintf("respond within %s: robots call \"status\" every 10s and before each start", SlowStatus)}
	}
	if f, err := p.d.Find(ctx); err != nil || !f.Running {
		return err
	}
	if err := p.stop(ctx); err != nil {
		return err
	}
	return p.expectStopped(ctx)
}

// fastestStatus runs the driver's "status" subcommand up to three times, and returns the shortest
// duration. This tolerates other load on this machine.
func (p *tester) fastestStatus(ctx context.Context) (least time.Duration, err error) {
	for range 3 {
		limited, cancel := context.WithTimeout(ctx, 5*SlowStatus)
		began := time.Now()
		_, err = p.d.Find(limited)
		took, late := time.Since(began), limited.Err() != nil
		cancel()
		if err != nil && !late {
			return 0, err
		}
		if least == 0 || took < least {
			least = took
		}
		if late || took <= SlowStatus {
			break
		}
	}
	return least, nil
}

func (p *tester) checkFirstRelease(ctx context.Context) error {
	if err := p.install(ctx, update.A); err != nil {
		return err
	}
	if err := p.activate(ctx, update.A, false); err != nil {
		return err
	}
	return p.expectRunning(ctx, update.A)
}

// checkRevertToNothing checks the rollback of a robot's first release. There is no earlier release
// to return to, so the rollback must leave no program running.
func (p *tester) checkRevertToNothing(ctx context.Context) error {
	for range 2 { // the second call finds nothing running
		if err := p.stop(ctx); err != nil {
			return err
		}
		if err := p.expectStopped(ctx); err != nil {
			return err
		}
	}
	return p.checkFirstRelease(ctx)
}

func (p *tester) checkCommit(ctx context.Context) error {
	if err := p.commit(ctx, update.A); err != nil {
		return err
	}
	return p.expectCommitted(ctx)
}

// expectCommitted returns nil if the status reports slot a as committed.
func (p *tester) expectCommitted(ctx context.Context) error {
	f, err := p.d.Find(ctx)
	if err == nil && (!f.Marked || f.Mark != update.A) {
		return &violation{describeMismatch("committed", f.Mark, f.Marked, update.A), `set "committed" to the slot of the last commit; activate and revert must not change it`}
	}
	return err
}

func (p *tester) checkInstallWhileRunning(ctx context.Context) error {
	before, err := p.programs.running(update.A)
	if err != nil {
		return err
	}
	if err := p.install(ctx, update.B); err != nil {
		return err
	}
	if err := p.expectRunning(ctx, update.A); err != nil {
		return err
	}
	after, err := p.programs.running(update.A)
	if err == nil && !slices.Equal(before, after) {
		return &violation{"\"install\" restarted the program in slot a", "\"install\" must only prepare the slot, without stopping the running program"}
	}
	return err
}

func (p *tester) checkActivate(ctx context.Context) error {
	if err := p.activate(ctx, update.B, false); err != nil {
		return err
	}
	if err := p.expectRunning(ctx, update.B); err != nil {
		return err
	}
	return p.expectCommitted(ctx)
}

// checkVerify runs the driver's "verify" subcommand for both slots while slot b is running.
func (p *tester) checkVerify(ctx context.Context) error {
	if err := p.ensureRunning(ctx, update.B); err != nil {
		return err
	}
	if _, err := p.d.Call(ctx, install.VerbVerify, p.releases[update.B]); err != nil {
		return err
	}
	if _, err := p.d.Call(ctx, install.VerbVerify, p.releases[update.A]); err == nil {
		return &violation{"\"verify\" exits with 0 for slot a while slot b is running", "compare the given slot with the running slot: a robot treats exit code 0 as a successful start"}
	}
	return nil
}

// repeated describes an idempotence test: a verb, its slot, and the running slot before and after.
type repeated struct {
	verb            install.Verb
	of, before, now update.Slot
}

func (p *tester) checkIdempotent(ctx context.Context, r repeated) error {
	if err := p.ensureRunning(ctx, r.before); err != nil {
		return err
	}
	took, err := p.call(ctx, r)
	if err != nil {
		return err
	}
	if _, err := p.call(ctx, r); err != nil {
		return fmt.Errorf("called again: %w", err)
	}
	for quarter := range 3 {
		if err := p.interrupt(ctx, r, took*time.Duration(quarter+1)/4); err != nil {
			return fmt.Errorf("called again after it was killed halfway: %w", err)
		}
	}
	return nil
}

func (p *tester) once(ctx context.Context, r repeated) (err error) {
	if r.verb == install.VerbStatus { // status takes no slot
		_, err = p.d.Find(ctx)
	} else {
		_, err = p.d.Call(ctx, r.verb, p.releases[r.of])
	}
	return err
}

// call runs the driver subcommand in r, and checks that the expected slot is running afterwards. It
// returns the script's run time.
func (p *tester) call(ctx context.Context, r repeated) (took time.Duration, err error) {
	err = retryLater(ctx, func(ctx context.Context) error {
		began := time.Now()
		err := p.once(ctx, r)
		took = time.Since(began)
		return err
	})
	if err == nil {
		err = p.expectRunning(ctx, r.now)
	}
	if err == nil && r.verb == install.VerbCommit {
		err = p.expectCommitted(ctx)
	}
	return took, err
}

// interrupt starts the driver subcommand in r and kills it after the given time. As a restarted
// robot would, it then runs the "status" subcommand and repeats the interrupted subcommand.
func (p *tester) interrupt(ctx context.Context, r repeated, after time.Duration) error {
	if err := p.ensureRunning(ctx, r.before); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, after)
	defer cancel()
	if err := p.once(limited, r); err != nil && limited.Err() == nil && !errors.Is(err, install.ErrLater) {
		return err
	}
	if _, err := p.d.Find(ctx); err != nil {
		return err
	}
	_, err := p.call(ctx, r)
	return err
}

// ensureRunning activates slot s unless it is already running.
func (p *tester) ensureRunning(ctx context.Context, s update.Slot) error {
	if f, err := p.d.Find(ctx); err != nil || f.Running && f.Slot == s {
		return err
	}
	return p.activate(ctx, s, s == update.A)
}

// checkRejectsDamage damages the image of slot b, and checks that the script refuses to run it.
func (p *tester) checkRejectsDamage(ctx context.Context, spoil func(dir string) error) error {
	if err := spoil(p.d.SlotDir(update.B)); err != nil {
		return err
	}
	refusal := p.install(ctx, update.B)
	if refusal == nil {
		refusal = p.activate(ctx, update.B, false)
	}
	switch {
	case refusal == nil:
		return &violation{"\"install\", \"activate\" and \"verify\" all accepted the damaged slot", lookFirst}
	case errors.Is(refusal, install.ErrLater) || errors.Is(refusal, install.ErrUnsafe) || ctx.Err() != nil:
		return refusal
	}
	if err := p.expectRunning(ctx, update.A); err != nil {
		return &violation{fmt.Sprintf("the damaged slot was rejected (%v) only after slot a had been stopped: %v", refusal, err), lookFirst}
	}
	return p.reinstallB(ctx)
}

// checkExitDetected makes the program exit, and checks that the status reflects this.
func (p *tester) checkExitDetected(ctx context.Context) error {
	if err := p.expectRunning(ctx, update.A); err != nil { // starts the monitoring that Run continues
		return err
	}
	before, err := p.programs.running(update.A)
	if err != nil {
		return err
	}
	watching, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- p.d.Run(watching) }()
	for _, pipe := range before {
		signalExit(pipe)
	}
	err = p.programs.until(ctx, func() (bool, error) {
		select {
		case <-p.d.Exited():
			return true, nil
		default:
		}
		now, err := p.programs.running(update.A)
		return len(now) > 0 && !slices.Equal(before, now), err // a supervisor has restarted the program
	})
	cancel()
	if err := errors.Join(err, <-done); errors.Is(err, errNotYet) {
		return &violation{"the program has exited, but status still reports slot a as running", `check on every status call that the program is alive: robots use "running" to detect that it has exited`}
	} else if err != nil {
		return err
	}
	if err := p.activate(ctx, update.A, false); err != nil {
		return err
	}
	return p.expectRunning(ctx, update.A)
}

// checkStop checks that the script stops the program on a manual request. A driver that manages a
// whole operating system cannot stop that system, and may refuse the request instead.
func (p *tester) checkStop(ctx context.Context) error {
	switch err := p.stop(ctx); {
	case errors.Is(err, install.ErrUnsafe):
		return p.expectRunning(ctx, update.A)
	case err != nil:
		return err
	}
	return p.expectStopped(ctx)
}
