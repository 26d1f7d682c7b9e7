package programs

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/model"
)

// A Former is the driver of a component that the configuration has dropped, renamed or given
// another driver or directory. Its program is stopped automatically only before a component of the
// same name starts, because any other change may be a typing mistake. It is reported until it exits
// or is stopped, and is never restarted.
type Former struct {
	Name   string
	Driver install.Driver

	running  atomic.Bool
	searched chan struct{} // closed after the first search for the program; set by Set.Start
}

// formerSearches lists the delays before each search for a former program. There are several,
// because at boot systemd may start a former unit after the node.
var formerSearches = []time.Duration{0, 10 * time.Second, time.Minute, 5 * time.Minute}

// watch finds the program and monitors it until ctx is cancelled. It calls changed when the program
// is found, exits or is restarted.
func (f *Former) watch(ctx context.Context, log *slog.Logger, changed func()) {
	if !f.find(ctx, log) {
		return
	}
	log.Warn("a program still runs although its component is not configured", "component", f.Name)
	changed()

	ctx, cancel := context.WithCancel(ctx)
	var driver sync.WaitGroup
	defer driver.Wait()
	defer cancel()
	driver.Go(func() { _ = f.Driver.Run(ctx) }) // also rotates the log; it returns only when ctx ends
	var turns <-chan install.Turn
	if d, ok := f.Driver.(install.Attended); ok {
		turns = d.Turns()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case exit := <-f.Driver.Exited():
			f.running.Store(exit.Again)
		case turn := <-turns:
			f.running.Store(turn.On)
		}
		changed()
	}
}

func (f *Former) find(ctx context.Context, log *slog.Logger) bool {
	for i, delay := range formerSearches {
		if delay > 0 && !async.Sleep(ctx, delay) {
			return false
		}
		found, err := f.Driver.Find(ctx)
		f.running.Store(found.Running)
		if i == 0 {
			close(f.searched)
		}
		if found.Running {
			return true
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("cannot determine whether the program of a former component runs", "component", f.Name, "err", err)
		}
	}
	return false
}

// FormerRunning returns the names of the former components whose programs are running.
func (ps *Set) FormerRunning() (names []string) {
	for _, f := range ps.Former {
		if f.running.Load() && !slices.Contains(names, f.Name) {
			names = append(names, f.Name)
		}
	}
	return names
}

// ReplaceFormer stops the programs that run under a component's name with an earlier driver or
// directory. The component must not start its program unless ReplaceFormer succeeds, because two
// copies would control the same hardware.
func (ps *Set) ReplaceFormer(ctx context.Context, name string) error {
	for _, f := range ps.Former {
		if f.Name != name {
			continue
		}
		select {
		case <-f.searched:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	_, err := ps.stopFormer(ctx, name)
	return err
}

// stopFormer stops the running programs of the former components with the given name, and reports
// whether there were any.
func (ps *Set) stopFormer(ctx context.Context, name string) (found bool, err error) {
	for _, f := range ps.Former {
		if f.Name != name || !f.running.Load() {
			continue
		}
		if err := f.Driver.Stop(ctx); err != nil {
			return true, fmt.Errorf("stop the former component %s: %w", name, err)
		}
		f.running.Store(false)
		found = true
		ps.History.Record(model.Event{Kind: "payload-stopped", Component: name, Text: "the program of the former component " + name + " was stopped"})
	}
	return found, nil
}
