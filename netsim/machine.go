package netsim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/netsim/disk"
	"github.com/starling-swarm/starling/netsim/exact"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/node"
)

// shutdownTimeout is how long an orderly end may take.
const shutdownTimeout = 20 * time.Second

// A machine is one computer: what outlives its node, and the node that runs on it
// now. The story's goroutine starts and ends it; a fail point may end it too.
type machine struct {
	name        string
	host        *fabric.Host
	cfg         node.Config
	checked     *invariant.Machine // the same machine in the invariant checker
	number      exact.Machine      // whose clock the node reads
	disk        *disk.Disk         // nil if its files are the host's own
	switchedOff atomic.Int32       // by so many faults that last: power that comes back does not boot it

	mu       sync.Mutex
	current  *nodeRun  // guarded by mu: nil while the machine is off
	previous *nodeRun  // guarded by mu: the run before, until it has ended
	starts   int       // guarded by mu: runs so far
	lost     time.Time // guarded by mu: when it last lost its power, or was switched off
}

// A nodeRun is one run of a node.
type nodeRun struct {
	node    *node.Node
	stop    context.CancelFunc
	since   time.Time
	done    chan struct{} // closed when the node has ended and is closed
	err     error         // why Run ended; read after gone
	leaving atomic.Bool   // it is being switched off, and says so
}

// address is where others reach a port of the machine now; listen is ":port".
func (m *machine) address(listen string) string { return m.host.IP() + listen }

// start boots the machine. It waits for the end of the run before: a dead
// process writes nothing any more.
func (m *machine) start(ctx context.Context) error {
	m.mu.Lock()
	last, running := m.previous, m.current != nil
	m.mu.Unlock()
	if running {
		return fmt.Errorf("%s runs already", m.name)
	}
	if last != nil {
		select {
		case <-last.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	m.host.Start()
	m.powerOn(m.startCount() == 0)
	var n *node.Node
	var err error
	exact.As(m.number, func() { n, err = node.New(m.cfg) })
	if err != nil {
		return fmt.Errorf("start %s: %w", m.name, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	l := &nodeRun{node: n, stop: cancel, since: time.Now(), done: make(chan struct{})}
	m.mu.Lock()
	m.current, m.previous = l, l
	m.starts++
	m.mu.Unlock()
	exact.As(m.number, func() {
		go func() {
			defer close(l.done)
			l.err = errors.Join(n.Run(ctx), n.Close())
			cancel()
		}()
	})
	return nil
}

// crash ends the machine as a loss of power does: nothing is sent any more, nobody
// is told. What the dead node's goroutines still do reaches nobody.
func (m *machine) crash() bool {
	m.mu.Lock()
	l := m.current
	m.current = nil
	if l != nil {
		m.lost = time.Now()
	}
	m.mu.Unlock()
	if l == nil {
		return false
	}
	m.host.Crash()
	l.stop()
	return true
}

// shutDown switches the machine off in order: it says goodbye first.
func (m *machine) shutDown(ctx context.Context) error {
	l := m.running()
	if l == nil {
		return nil
	}
	l.leaving.Store(true)
	leaving, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	err := l.node.Leave(leaving)
	m.crash()
	select {
	case <-l.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	return err
}

// running is the node's run now, or nil.
func (m *machine) running() *nodeRun {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current
}

// wasOn reports whether the machine is on, or was a moment ago.
func (m *machine) wasOn(moment time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current != nil || (!m.lost.IsZero() && time.Since(m.lost) <= moment)
}

// isUp reports whether the machine is on and has not said goodbye.
func (m *machine) isUp() bool {
	l := m.running()
	return l != nil && !l.leaving.Load()
}

// lastRun is the node's run now, or the last one; nil before the first.
func (m *machine) lastRun() *nodeRun {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.previous
}

// lastView is what its node has verified, or had when it ended.
func (m *machine) lastView() *node.View {
	if l := m.lastRun(); l != nil {
		return l.node.View()
	}
	return nil
}

// startCount is how often the machine was started.
func (m *machine) startCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.starts
}

// view is what the node has verified; nil if it is off or has not joined.
func (m *machine) view() *node.View {
	l := m.running()
	if l == nil {
		return nil
	}
	return l.node.View()
}

// exitError is the error that a node ended with by itself, if it did.
func (m *machine) exitError() error {
	l := m.running()
	if l == nil {
		return nil
	}
	select {
	case <-l.done:
		if l.err == nil {
			return errors.New("its node ended by itself")
		}
		return l.err
	default:
		return nil
	}
}
