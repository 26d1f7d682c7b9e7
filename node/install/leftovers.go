package install

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/install/internal/proc"
	"github.com/starling-swarm/starling/node/update"
)

// A starter is a driver that starts programs. Its probes must not be satisfied by the files and
// processes of an earlier run.
type starter interface {
	lastStart(ctx context.Context) probe.Start
}

// startOf returns the argument of probe.Guard for d, which may be nil.
func startOf(ctx context.Context, d starter) func() probe.Start {
	if d == nil {
		return nil
	}
	return func() probe.Start { return d.lastStart(ctx) }
}

// A startTime records when this process last started the payload.
type startTime struct{ at atomic.Pointer[time.Time] }

func (t *startTime) mark()  { t.at.Store(new(time.Now())) }
func (t *startTime) clear() { t.at.Store(nil) }

// get returns the zero time if the payload was adopted.
func (t *startTime) get() time.Time {
	if at := t.at.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// describeStart returns the start of the current payload. unit and root are as in proc.Leftovers.
//
// If a payload on trial was adopted, the time of the switch to its slot applies. An adopted payload
// that is committed has no start, because the clock may have been stepped since it wrote its files.
func (s *slots) describeStart(at time.Time, unit string, root int) probe.Start {
	current, _ := s.read(linkCurrent)
	if committed, ok := s.read(linkCommitted); at.IsZero() && ok && committed != current {
		if link, err := os.Lstat(filepath.Join(s.dir, linkCurrent)); err == nil && link.ModTime().Before(time.Now()) {
			at = link.ModTime()
		}
	}
	if at.IsZero() {
		return probe.Start{}
	}
	dirs := slices.Collect(maps.Keys(s.slotDirs()))
	return probe.Start{At: at, Slots: dirs, Leftovers: proc.Leftovers(at, dirs, unit, root)}
}

// slotDirs maps each slot's directory, as it appears in a payload's environment, to the slot.
func (s *slots) slotDirs() map[string]update.Slot {
	out := map[string]update.Slot{}
	for _, slot := range []update.Slot{update.A, update.B} {
		if dir, err := filepath.EvalSymlinks(s.SlotDir(slot)); err == nil {
			out[dir] = slot
		}
	}
	return out
}

func (d *DirSlot) lastStart(ctx context.Context) probe.Start {
	previous := 0 // the container that keeps running during a blue-green switch
	if p := d.payload(); p != nil && p.container != "" {
		previous = max(d.containers.PID(ctx, p.Slot.Other()), 0)
	}
	return d.describeStart(d.began.get(), "", previous)
}

func (d *Unit) lastStart(context.Context) probe.Start {
	return d.describeStart(d.began.get(), strings.TrimSuffix(d.cfg.Unit, ".service")+".service", 0)
}

func (d *Script) lastStart(context.Context) probe.Start {
	start := probe.Start{At: d.began.get()}
	for _, slot := range []update.Slot{update.A, update.B} {
		if dir, err := filepath.EvalSymlinks(d.SlotDir(slot)); err == nil {
			start.Slots = append(start.Slots, dir)
		}
	}
	return start
}
