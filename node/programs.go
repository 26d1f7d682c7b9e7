package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/verified"
)

const (
	// firstStart is how long New waits at most until the components' programs are being started.
	firstStart = 10 * time.Second
	// keptEvery is how often KeepPrograms says how the components stand.
	keptEvery = time.Second
)

// programs is what drives the components: from New on, or from Run, until that or Close ends
// it. It needs nothing of the node but the lock, the components' records and their drivers.
type programs struct {
	group *errgroup.Group // nil before it has begun
	stop  context.CancelFunc
}

// startPrograms has each component run what it has committed; it does nothing the second time.
func (n *Node) startPrograms() {
	if n.programs.group != nil {
		return
	}
	ctx, stop := context.WithCancel(context.Background()) // they may begin before Run, and end when that is told to
	g, ctx := errgroup.WithContext(ctx)
	n.programs = programs{g, stop}
	for _, r := range n.runners() {
		g.Go(func() error { return r.Run(ctx) })
	}
}

// StartPrograms starts what the components have committed, and leaves it running: for a robot
// whose node cannot be made of its configuration. Only Dir, Components and Log count. What runs
// already goes on.
func StartPrograms(cfg Config) error {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	return KeepPrograms(ctx, cfg, func([]ComponentView) {})
}

// KeepPrograms is StartPrograms for as long as ctx lasts: what ends is started again by the usual
// rule. It tells how the components stand, again and again.
func KeepPrograms(ctx context.Context, cfg Config, tell func([]ComponentView)) error {
	n := newNode(cfg)
	if err := n.openPrograms(); err != nil {
		return errors.Join(err, n.Close())
	}
	n.startPrograms()
	n.programs.started(n.components, n.log)
	tick := time.NewTicker(keptEvery)
	defer tick.Stop()
	for {
		tell(n.here())
		select {
		case <-ctx.Done():
			return n.Close()
		case <-tick.C:
		}
	}
}

// openPrograms takes the directory for this process and prepares the components.
func (n *Node) openPrograms() (err error) {
	if n.lock, err = n.dir.Lock(); err != nil {
		return err
	}
	return n.openComponents()
}

// started returns when each component's program runs or cannot be started now, or has none.
func (p *programs) started(all []*component.Runner, log *slog.Logger) {
	limit := time.NewTimer(firstStart)
	defer limit.Stop()
	for _, r := range all {
		select {
		case <-r.Began():
		case <-limit.C:
			log.Warn("the program takes long to start; the node goes on without waiting for it", "component", r.Name())
			return
		}
	}
}

// run waits for them, until ctx ends them. What runs goes on.
func (p *programs) run(ctx context.Context) error {
	defer context.AfterFunc(ctx, p.stop)()
	return p.group.Wait()
}

// end ends them if Run has not. Whoever called that knows of errors.
func (p *programs) end() {
	if p.group != nil {
		p.stop()
		_ = p.group.Wait()
	}
}

// seen is what this node has verified, also before it takes part; nil while it has not looked.
func (n *Node) seen() *verified.View {
	select {
	case <-n.kept:
		return n.keeper.View()
	default:
		return nil
	}
}
