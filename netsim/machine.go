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

// shutdownTimeout limits a clean shutdown.
const shutdownTimeout = 20 * time.Second

// A machine is a simulated computer. It holds the state that survives node restarts, and the
// current node. The story and the faults start and stop it.
type machine struct {
	name        string
	host        *fabric.Host
	cfg         node.Config
	checked     *invariant.Machine // the same machine in the invariant checker
	number      exact.Machine      // selects the clock that the node reads
	disk        *disk.Disk         // nil if the machine uses the host's file system directly
	switchedOff atomic.Int32       // number of active switch_off faults; while positive, nothing boots the machine
	paused      atomic.Int32       // number of active pause faults
	slow        atomic.Int64       // slowdown factor set by a fault; 0 means none
	follow      func(*nodeRun)     // if not nil, runs beside each run of the node

	mu       sync.Mutex
	current  *nodeRun  // guarded by mu: nil while the machine is off
	previous *nodeRun  // guarded by mu: the current or most recent run
	starts   int       // guarded by mu: number of runs so far
	lost     time.Time // guarded by mu: when the node last stopped
}

// A nodeRun is one lifetime of a node process.
type nodeRun struct {
	node    *node.Node
	ctx     context.Context // ends with the run
	stop    context.CancelFunc
	since   time.Time
	loaded  uint64        // the number of the last event before the node ran
	done    chan struct{} // closed after the node has stopped and been closed
	err     error         // the result of Run and Close; valid once done is closed
	leaving atomic.Bool   // a clean shutdown is in progress
	// returned is set if the previous run has ended with a clean shutdown.
	returned bool
}

// address returns the machine's current address for a listen address of the form ":port".
func (m *machine) address(listen string) string { return m.host.IP() + listen }

// start boots the machine. It first waits for the previous run of its node to end, because a
// process that is simulated as dead must not write to the state directory.
func (m *machine) start(ctx context.Context) error {
	m.mu.Lock()
	last, running := m.previous, m.current != nil
	m.mu.Unlock()
	if running {
		return fmt.Errorf("%s is already running", m.name)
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
	l := &nodeRun{node: n, ctx: ctx, stop: cancel, since: time.Now(), done: make(chan struct{}), returned: last != nil && last.leaving.Load()}
	for _, e := range n.Events(0) {
		l.loaded = e.Number
	}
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
	if m.follow != nil {
		exact.As(0, func() { go m.follow(l) })
	}
	return nil
}

// crash kills the node without notifying peers, and reports whether it was running. Anything that
// the node's remaining goroutines send is dropped.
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

// shutDown stops the node cleanly, after it has announced that it is leaving.
func (m *machine) shutDown(ctx context.Context) error {
	l := m.running()
	if l == nil {
		return nil
	}
	l.leaving.Store(true)
	l.node.Resign(ctx) // with its own deadline, as in the daemon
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

// running returns the current run, or nil if the machine is off.
func (m *machine) running() *nodeRun {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current
}

// wasOn reports whether the machine is on, or was switched off no longer ago than the given
// duration.
func (m *machine) wasOn(moment time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current != nil || (!m.lost.IsZero() && time.Since(m.lost) <= moment)
}

// isUp reports whether the machine is on and not shutting down.
func (m *machine) isUp() bool {
	l := m.running()
	return l != nil && !l.leaving.Load()
}

// lastRun returns the current or most recent run. It is nil before the first start.
func (m *machine) lastRun() *nodeRun {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.previous
}

// lastView returns the view of the current or most recent node.
func (m *machine) lastView() *node.View {
	if l := m.lastRun(); l != nil {
		return l.node.View()
	}
	return nil
}

// startCount returns how often the machine has been started.
func (m *machine) startCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.starts
}

// view returns the state that the node has verified. It is nil if the node is off or has not
// joined.
func (m *machine) view() *node.View {
	l := m.running()
	if l == nil {
		return nil
	}
	return l.node.View()
}

// exitError returns an error if the node has exited by itself.
func (m *machine) exitError() error {
	l := m.running()
	if l == nil {
		return nil
	}
	select {
	case <-l.done:
		if l.err == nil {
			return errors.New("the node exited unexpectedly")
		}
		return l.err
	default:
		return nil
	}
}
