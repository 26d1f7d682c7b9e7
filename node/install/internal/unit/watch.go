package unit

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/internal/machine/systemd"
	"github.com/starling-swarm/starling/node/update"
)

// settleTime is how long systemd gets to notice that a process has exited.
const settleTime = 100 * time.Millisecond

// An observation is the state of the unit as last reported to the updater.
type observation struct {
	watched    bool   // false during a switch, or when nothing should run
	up         bool   // the unit is running
	stopped    bool   // the unit was stopped manually
	exitCount  int64  // how often the unit has exited on its own
	invocation string // the invocation ID; empty if not known yet
}

// A transition is the event to report between two observations. The zero value means none.
type transition struct {
	exit *installtypes.Exit
	turn *installtypes.Turn
}

// next compares the previous observation with the unit's current state s. It returns the new
// observation, and the exit, manual start or manual stop to report, if any.
func (was observation) next(s State) (now observation, change transition) {
	now = observation{watched: true, exitCount: s.exitCount(), invocation: s["InvocationID"]}
	if s.restarts() {
		now.invocation = "" // the next invocation is an automatic restart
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
			change.turn = &installtypes.Turn{On: true}
		}
	case s.manuallyStopped():
		if now.stopped = true; !was.stopped {
			change.turn = &installtypes.Turn{}
		}
	case s.active() == deactivating, s.Number("Job") != 0: // report once the unit has stopped or restarted
		now = was
	default:
		if was.up {
			e := s.Exit()
			change.exit = &e
		}
	}
	return now, change
}

// expect sets the state that Run expects the unit to be in. It also increments a counter, the
// epoch, so that Run discards the observations that were made before this call.
func (u *Supervisor) expect(s observation) {
	u.mu.Lock()
	u.epoch++
	u.seen = s
	u.mu.Unlock()
	async.Signal(u.epochChanged)
}

func (u *Supervisor) observation() (uint64, observation) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.epoch, u.seen
}

// saveObservation stores an observation that Run has reported. The parameter epoch is the epoch in
// which the observation was made. If a call of Supervisor.expect has changed the epoch since then,
// the observation is discarded.
func (u *Supervisor) saveObservation(epoch uint64, s observation) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.epoch == epoch {
		u.seen = s
	}
}

// Exited reports each time the unit exits on its own.
func (u *Supervisor) Exited() <-chan installtypes.Exit { return u.exited }

// Turns reports manual starts and stops of the unit.
func (u *Supervisor) Turns() <-chan installtypes.Turn { return u.turns }

// Stopping reports whether a manual stop of the unit is in progress or in effect.
func (u *Supervisor) Stopping(ctx context.Context) bool {
	s, err := u.State(ctx)
	return err == nil && s.manuallyStopped()
}

// Allow clears the record of a manual stop, so that the payload may be started again.
func (u *Supervisor) Allow(ctx context.Context) error {
	if _, err := u.Systemctl(ctx, "start", u.allowed()); err != nil {
		return err
	}
	return fsutil.Remove(filepath.Join(u.Dir, runEnded))
}

// listen subscribes to the unit's D-Bus signals and reconnects after failures, until ctx is
// cancelled.
func (u *Supervisor) listen(ctx context.Context) {
	wake := func(subscribed bool) {
		u.subscribed.Store(subscribed)
		async.Signal(u.signalled)
	}
	for ctx.Err() == nil {
		s, err := u.State(ctx) // to get the unit's real name, because the configured one may be an alias
		if err == nil {
			err = systemd.Watch(ctx, func() { wake(true) }, s["Id"], u.allowed())
		}
		u.Log.Debug("cannot subscribe to the unit's state; polling systemd instead", "err", err)
		wake(false)
		async.Sleep(ctx, pollInterval)
	}
}

// Run monitors the unit until ctx is cancelled. It queries systemd only after a D-Bus signal or an
// exit of the main process, so an unchanged unit costs nothing. If Run can neither receive D-Bus
// signals nor wait for the main process, it polls systemd.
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
			continue // a failed query does not mean that the payload exited
		}
		now, change := was.next(s)
		if change.turn != nil && change.turn.On && s[stopRequested] != "" {
			u.armStopDetection(ctx) // "systemctl revert" has removed the drop-in that starts the marker target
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

// wait blocks until the unit should be queried. It returns false if ctx is cancelled. The parameter
// pid is the PID of the unit's main process, or 0. The parameter again is true if the last query
// must be repeated.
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
	async.Sleep(ctx, min(settleTime, u.Every))
	return ctx.Err() == nil
}

// report sends an event (an exit, a manual start or a manual stop) on the matching channel, and
// returns whether the event was delivered. If Supervisor.expect is called meanwhile, the event is
// obsolete and is not sent.
func (u *Supervisor) report(ctx context.Context, epoch uint64, change transition) bool {
	slot, ok := u.RunningSlot()
	if !ok {
		slot = update.A
	}
	var exits chan installtypes.Exit
	var turns chan installtypes.Turn
	var exit installtypes.Exit
	var turn installtypes.Turn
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
