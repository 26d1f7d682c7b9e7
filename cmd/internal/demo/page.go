package demo

import (
	"context"
	"fmt"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/ui"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
)

// runWithPage runs the scenario, and meanwhile serves and records the web page. The page gets its
// data from the operator's node. After that node is killed, the page uses a robot's node.
func (d *demo) runWithPage(ctx context.Context, scenario func(context.Context) error) error {
	if d.o.Headless && d.o.Record == "" {
		return scenario(ctx)
	}
	sockets := []string{filepath.Join(d.home(), "node", "api.sock")}
	for i := range d.o.Robots {
		sockets = append(sockets, filepath.Join(d.dir, demoRobotName(i), "state", "api.sock"))
	}
	page := &ui.Page{
		History: viewmodel.NewHistory(viewmodel.LiveHistoryBytes), Watcher: &viewmodel.Watcher{Sockets: func() []string { return sockets }, PollMembers: true},
		ReadOnly: `This page is read-only because the demo controls the swarm. To control a swarm yourself, run "starling demo --keep" and then "starling ui".`,
	}
	g, ctx := errgroup.WithContext(ctx)
	shown, end := context.WithCancel(ctx)
	defer end()
	watch := func() error { return page.Watcher.Run(shown, page.History.Add) }
	if d.o.Record != "" {
		file, err := viewmodel.Create(d.o.Record)
		if err != nil {
			return problem.Recording(err)
		}
		watch = func() error { return file.Record(shown, page.Watcher, page.History.Add) }
	}
	g.Go(watch)
	if !d.o.Headless {
		listener, err := ui.ListenLocal(0)
		if err != nil { // the demo is useful without the page
			d.printf("warning: cannot serve the web page: %v", err)
		} else {
			d.printf("Follow the demo in your browser: %s", listener.URL())
			g.Go(func() error { return listener.Serve(shown, page) })
		}
	}
	g.Go(func() error {
		defer end()
		return scenario(ctx)
	})
	return g.Wait()
}

func demoRobotName(i int) string { return fmt.Sprintf("r%02d", i+1) }
