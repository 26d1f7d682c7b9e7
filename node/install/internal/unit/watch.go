package unit

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/outcome"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/internal/systemd"
	"github.com/starling-swarm/starling/node/update"
)

// settleTime is how long systemd gets to notice that a process has ended.
const settleTime = 100 * time.Millisecond

// A sight is what Run knows of the unit since our last start or stop.
type observation struct {
	watched    bool   // else we are switching, or nothing should run
	up         bool   // it runs, as far as the machine was told
	stopped    bool   // somebody has stopped it, likewise
	exitCount  int64  // how often it has ended by itself, as far as the machine was told
	invocation string // which run it is; empty: not known yet
}

// A turnOrExit is what the machine must hear of the difference between two sights; zero is
// nothing.
type transition struct {
	exit *outcome.Exit
	turn *outcome.Turn
}

// next compares what was seen last with how the unit is now.
func (was observation) next(s State) (now observation, change transition) {
	now = observation{watched: true, exitCount: s.exitCount(), invocation: s["InvocationID"]}
	if s.restarts() {
		now.invocation = "" // the next one is systemd's doing
	}
	switch {
	case s.runs() || s.restarts():
		now.up = true
		switch {
		case now.exitCount > was.exitCount:
			e := s.Exit()
			e.Again = true
			change.exit = &e
		case !was.up, was.invocation != "" && now.invocation != "" && was.invocation != now.invocation:
			change.turn = &outcome.Turn{On: true}
		}
	case s.manuallyStopped():
		if now.stopped = true; !was.stopped {
			change.turn = &outcome.Turn{}
		}
	case s.active() == deactivating, s.Number("Job") != 0: // it is told when it has ended, or runs anew
		now = was
	default:
		if was.up {
			e := s.Exit()
			change.exit = &e
		}
	}
	return now, change
}

// expect says what Run is to go by from now on.
func (u *Supervisor) expect(s observation) {
	u.mu.Lock()
	u.epoch++
	u.seen = s
	u.mu.Unlock()
	select {
	case u.epochChanged <- struct{}{}:
	default:
	}
}

func (u *Supervisor) observation() (uint64, observation) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.epoch, u.seen
}

// saw keeps what the machine was told, unless we have started or stopped the unit since.
func (u *Supervisor) saveObservation(epoch uint64, s observation) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.epoch == epoch {
		u.seen = s
	}
}

// Exited tells of a unit that ended by itself.
func (u *Supervisor) Exited() <-chan outcome.Exit { return u.exited }

// Turns tells of a unit that somebody else has stopped or started.
func (u *Supervisor) Turns() <-chan outcome.Turn { return u.turns }

// Stopping asks systemd whether somebody is stopping the unit, or has.
func (u *Supervisor) Stopping(ctx context.Context) bool {
	s, err := u.State(ctx)
	return err == nil && s.manuallyStopped()
}

// Allow makes as if nobody had stopped the unit.
func (u *Supervisor) Allow(ctx context.Context) error {
	if _, err := u.Systemctl(ctx, "start", u.allowed()); err != nil {
		return err
	}
	return fsutil.Remove(filepath.Join(u.Dir, runEnded))
}

// listen has systemd tell of each change of the unit, until ctx ends.
func (u *Supervisor) listen(ctx context.Context) {
	wake := func(subscribed bool) {
		u.subscribed.Store(subscribed)
		select {
		case u.signalled <- struct{}{}:
		default:
		}
	}
	for ctx.Err() == nil {
		s, err := u.State(ctx) // for its true name: the configuration may have an alias
		if err == nil {
			err = systemd.Watch(ctx, func() { wake(true) }, s["Id"], u.allowed())
		}
		u.Log.Debug("systemd does not tell of the unit, and is asked", "err", err)
		wake(false)
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval):
		}
	}
}

// Run waits until systemd tells of a change, or the unit's main process ends, and asks what became of
// it. So a unit that runs for months, or stands still, costs nothing.
func (u *Supervisor) Run(ctx context.Context) error {
	var listener sync.WaitGroup
	defer listener.Wait()
	if u.signalled != nil && os.Getuid() == 0 {
		listener.Go(func() { u.listen(ctx) })
	}
	pid, ended, retry := 0, 0, false
	for u.wait(ctx, pid, retry) {
		ended, pid = pid, 0
		epoch, was := u.observation()
		if !was.watched {
			continue
		}
		s, err := u.State(ctx)
		if retry = err != nil; retry {
			continue // a systemd that cannot say is not a payload that ended
		}
		now, change := was.next(s)
		if change.turn != nil && change.turn.On && s[stopRequested] != "" {
			u.armStopDetection(ctx) // systemctl revert has taken away what does it with each start
		}
		if u.report(ctx, epoch, change) {
			u.saveObservation(epoch, now)
		} else {
			retry = true
		}
		if p := int(s.Number("MainPID")); s.runs() && p != ended {
			pid = p
		}
	}
	return nil
}

// wait returns when a look at the unit is worth it; false says that ctx has ended. 0 is no
// process that could be waited for. again says that the last look has come to nothing.
func (u *Supervisor) wait(ctx context.Context, pid int, again bool) bool {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan struct{}, 1)
	after := u.Every
	const never = time.Duration(1<<63 - 1)
	if u.subscribed.Load() && !again {
		after = never
	}
	if started, running := proc.Lookup(pid); pid > 0 && running {
		after = never
		go func() { // ends with this call
			if (proc.Process{PID: pid, Started: started}).Wait(waiting) == nil {
				ended <- struct{}{}
			}
		}()
	}
	timer := time.NewTimer(after)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-u.epochChanged:
		return ctx.Err() == nil
	case <-timer.C:
		return ctx.Err() == nil
	case <-ended:
	case <-u.signalled:
	}
	select {
	case <-ctx.Done():
	case <-time.After(min(settleTime, u.Every)):
	}
	return ctx.Err() == nil
}

// tell hands the news to the machine. It reports whether that has it: when we start or stop
// the unit, nobody cares any more.
func (u *Supervisor) report(ctx context.Context, epoch uint64, change transition) bool {
	slot, ok := u.RunningSlot()
	if !ok {
		slot = update.A
	}
	var exits chan outcome.Exit
	var turns chan outcome.Turn
	var exit outcome.Exit
	var turn outcome.Turn
	switch {
	case change.exit != nil:
		exits, exit = u.exited, *change.exit
		exit.Slot, exit.Log = slot, "journalctl -u "+human.ShellQuote(u.Name)
	case change.turn != nil:
		turns, turn = u.turns, *change.turn
		turn.Slot = slot
		if !turn.On {
			turn.Reason = u.StopReason()
		}
	default:
		return true
	}
	for {
		select {
		case exits <- exit:
			return true
		case turns <- turn:
			return true
		case <-u.epochChanged:
			if now, _ := u.observation(); now != epoch {
				return false
			}
		case <-ctx.Done():
			return false
		}
	}
}
