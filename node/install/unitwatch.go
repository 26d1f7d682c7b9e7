package install

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/internal/systemd"
	"github.com/starling-swarm/starling/node/update"
)

// settleTime is how long systemd gets to notice that a process has ended.
const settleTime = 100 * time.Millisecond

// A sight is what Run knows of the unit since our last start or stop.
type sight struct {
	watched    bool   // else we are switching, or nothing should run
	up         bool   // it runs, as far as the machine was told
	off        bool   // somebody has stopped it, likewise
	ends       int64  // how often it has ended by itself, as far as the machine was told
	invocation string // which run it is; empty: not known yet
}

// A turnOrExit is what the machine must hear of the difference between two sights; zero is
// nothing.
type turnOrExit struct {
	exit *Exit
	turn *Turn
}

// next compares what was seen last with how the unit is now.
func (was sight) next(s unitState) (now sight, news turnOrExit) {
	now = sight{watched: true, ends: s.ends(), invocation: s["InvocationID"]}
	if s.restarts() {
		now.invocation = "" // the next one is systemd's doing
	}
	switch {
	case s.runs() || s.restarts():
		now.up = true
		switch {
		case now.ends > was.ends:
			e := s.exit()
			e.Again = true
			news.exit = &e
		case !was.up, was.invocation != "" && now.invocation != "" && was.invocation != now.invocation:
			news.turn = &Turn{On: true}
		}
	case s.asked():
		if now.off = true; !was.off {
			news.turn = &Turn{}
		}
	case s["ActiveState"] == "deactivating", s.number("Job") != 0: // it is told when it has ended, or runs anew
		now = was
	default:
		if was.up {
			e := s.exit()
			news.exit = &e
		}
	}
	return now, news
}

// expect says what Run is to go by from now on.
func (d *Unit) expect(s sight) {
	d.mu.Lock()
	d.epoch++
	d.seen = s
	d.mu.Unlock()
	select {
	case d.comes <- struct{}{}:
	default:
	}
}

func (d *Unit) sight() (uint64, sight) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.epoch, d.seen
}

// saw keeps what the machine was told, unless we have started or stopped the unit since.
func (d *Unit) saw(epoch uint64, s sight) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.epoch == epoch {
		d.seen = s
	}
}

// Exited tells of a unit that ended by itself.
func (d *Unit) Exited() <-chan Exit { return d.exited }

// Turns tells of a unit that somebody else has stopped or started.
func (d *Unit) Turns() <-chan Turn { return d.turns }

// Stopping asks systemd whether somebody is stopping the unit, or has.
func (d *Unit) Stopping(ctx context.Context) bool {
	s, err := d.look(ctx)
	return err == nil && s.asked()
}

// Allow makes as if nobody had stopped the unit.
func (d *Unit) Allow(ctx context.Context) error {
	if _, err := d.cfg.Systemctl(ctx, "start", d.allowed()); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(d.dir, runEnded)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// listen has systemd tell of each change of the unit, until ctx ends.
func (d *Unit) listen(ctx context.Context) {
	wake := func(told bool) {
		d.told.Store(told)
		select {
		case d.news <- struct{}{}:
		default:
		}
	}
	for ctx.Err() == nil {
		s, err := d.look(ctx) // for its true name: the configuration may have an alias
		if err == nil {
			err = systemd.Watch(ctx, func() { wake(true) }, s["Id"], d.allowed())
		}
		d.log.Debug("systemd does not tell of the unit, and is asked", "err", err)
		wake(false)
		select {
		case <-ctx.Done():
		case <-time.After(unitEvery):
		}
	}
}

// Run waits until systemd tells of a change, or the unit's main process ends, and asks what became of
// it. So a unit that runs for months, or stands still, costs nothing.
func (d *Unit) Run(ctx context.Context) error {
	var listener sync.WaitGroup
	defer listener.Wait()
	if d.news != nil && os.Getuid() == 0 {
		listener.Go(func() { d.listen(ctx) })
	}
	pid, ended, unanswered := 0, 0, false
	for d.wait(ctx, pid, unanswered) {
		ended, pid = pid, 0
		epoch, was := d.sight()
		if !was.watched {
			continue
		}
		s, err := d.look(ctx)
		if unanswered = err != nil; unanswered {
			continue // a systemd that cannot say is not a payload that ended
		}
		now, news := was.next(s)
		if news.turn != nil && news.turn.On && s[forbidden] != "" {
			d.mayRun(ctx) // systemctl revert has taken away what does it with each start
		}
		if d.tell(ctx, epoch, news) {
			d.saw(epoch, now)
		} else {
			unanswered = true
		}
		if p := int(s.number("MainPID")); s.runs() && p != ended {
			pid = p
		}
	}
	return nil
}

// wait returns when a look at the unit is worth it; false says that ctx has ended. 0 is no
// process that could be waited for. again says that the last look has come to nothing.
func (d *Unit) wait(ctx context.Context, pid int, again bool) bool {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan struct{}, 1)
	after := d.cfg.Every
	const never = time.Duration(1<<63 - 1)
	if d.told.Load() && !again {
		after = never
	}
	if started, running := lookAt(pid); pid > 0 && running {
		after = never
		go func() { // ends with this call
			if newProcess(pid, started, update.A, nil).wait(waiting) == nil {
				ended <- struct{}{}
			}
		}()
	}
	timer := time.NewTimer(after)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-d.comes:
		return ctx.Err() == nil
	case <-timer.C:
		return ctx.Err() == nil
	case <-ended:
	case <-d.news:
	}
	select {
	case <-ctx.Done():
	case <-time.After(min(settleTime, d.cfg.Every)):
	}
	return ctx.Err() == nil
}

// tell hands the news to the machine. It reports whether that has it: when we start or stop
// the unit, nobody cares any more.
func (d *Unit) tell(ctx context.Context, epoch uint64, news turnOrExit) bool {
	slot, ok := d.read(linkRunning)
	if !ok {
		slot = update.A
	}
	var exits chan Exit
	var turns chan Turn
	var exit Exit
	var turn Turn
	switch {
	case news.exit != nil:
		exits, exit = d.exited, *news.exit
		exit.Slot, exit.Log = slot, "journalctl -u "+human.ShellQuote(d.cfg.Unit)
	case news.turn != nil:
		turns, turn = d.turns, *news.turn
		turn.Slot = slot
		if !turn.On {
			turn.Reason = d.byHand()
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
		case <-d.comes:
			if now, _ := d.sight(); now != epoch {
				return false
			}
		case <-ctx.Done():
			return false
		}
	}
}

var _ Attended = (*Unit)(nil)
var _ Mover = (*Unit)(nil)
