package fabric

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// never is later than anything.
const never = time.Duration(math.MaxInt64)

// A task is what an event does when its time has come.
type task interface {
	run(n *Net, now time.Duration)
}

// An event is a task with its time; seq orders events of one time.
type event struct {
	at   time.Duration
	seq  uint64
	task task
}

// events is a heap with four children to a node: half as deep as a binary one, and
// without the interface calls of container/heap.
type events struct {
	heap []event
	seq  uint64
}

func before(a, b *event) bool { return a.at < b.at || a.at == b.at && a.seq < b.seq }

func (e *events) push(at time.Duration, t task) {
	e.seq++
	e.heap = append(e.heap, event{})
	h := e.heap
	x := event{at, e.seq, t}
	i := len(h) - 1
	for i > 0 {
		up := (i - 1) / 4
		if !before(&x, &h[up]) {
			break
		}
		h[i] = h[up]
		i = up
	}
	h[i] = x
}

func (e *events) pop() event {
	h := e.heap
	top := h[0]
	last := len(h) - 1
	x := h[last]
	h[last] = event{}
	h = h[:last]
	e.heap = h
	if last == 0 {
		return top
	}
	i := 0
	for {
		first := 4*i + 1
		if first >= last {
			break
		}
		least := first
		for c := first + 1; c < min(first+4, last); c++ {
			if before(&h[c], &h[least]) {
				least = c
			}
		}
		if !before(&h[least], &x) {
			break
		}
		h[i] = h[least]
		i = least
	}
	h[i] = x
	return top
}

// plan makes t happen at a time. The lock is held.
func (n *Net) plan(at time.Duration, t task) {
	n.events.push(at, t)
	if n.resting {
		n.wakeAt(at)
	}
}

// An alarm lets the network advance. One that is set is never brought forward, for which the runtime
// would look at all timers that there are: an earlier event gets another.
type alarm struct {
	at    time.Duration
	timer *time.Timer
}

// wakeAt sees to it that an alarm rings by then.
func (n *Net) wakeAt(at time.Duration) {
	if len(n.alarms) > 0 && n.alarms[len(n.alarms)-1].at <= at {
		return
	}
	if last := len(n.rung) - 1; last >= 0 {
		a := n.rung[last]
		a.at, n.rung, n.alarms = at, n.rung[:last], append(n.alarms, a)
		a.timer.Reset(at - n.now())
		return
	}
	a := &alarm{at, time.NewTimer(at - n.now())}
	n.alarms = append(n.alarms, a)
	n.ringers.Go(func() {
		for n.ring(a) {
		}
	})
}

// ring waits for a, and reports whether the network has advanced and not ended.
func (n *Net) ring(a *alarm) bool {
	<-a.timer.C
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ended {
		return false
	}
	i := slices.Index(n.alarms, a) // the last, unless in real time one has overtaken another
	n.alarms, n.rung = slices.Delete(n.alarms, i, i+1), append(n.rung, a)
	n.advance()
	return true
}

// Run moves the network until ctx ends, and returns nil. It is called once. After
// it every socket fails, so that whoever waits for one goes on.
func (n *Net) Run(ctx context.Context) error {
	if ctx.Err() == nil {
		n.mu.Lock()
		n.advance()
		n.mu.Unlock()
		<-ctx.Done()
	}
	n.end()
	n.ringers.Wait()
	return nil
}

// advance runs what is due, and sets an alarm for what comes next. The lock is held.
func (n *Net) advance() {
	n.resting = false
	now := n.now()
	for len(n.events.heap) > 0 && n.events.heap[0].at <= now {
		e := n.events.pop()
		e.task.run(n, now)
	}
	if n.resting = true; len(n.events.heap) > 0 {
		n.wakeAt(n.events.heap[0].at)
	}
}

// end fails all sockets.
func (n *Net) end() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ended, n.resting = true, false
	for _, h := range n.hosts {
		h.fail(errEnded)
	}
	n.events = events{}
	for _, a := range slices.Concat(n.alarms, n.rung) {
		a.timer.Reset(0)
	}
}

// A condition lets goroutines wait for a change. Its fields are guarded by the
// network's lock.
type condition struct {
	patient sync.Cond     // for those without a deadline: waiting allocates nothing
	ch      chan struct{} // for the others: closed at the next change; nil while none waits
}

// open wakes everybody who waits.
func (g *condition) open() {
	g.patient.Broadcast()
	if g.ch != nil {
		close(g.ch)
		g.ch = nil
	}
}

// wait blocks until g opens or the deadline passes; the zero deadline never does.
// The lock is held before and after, not while it waits.
func (n *Net) wait(g *condition, deadline time.Time) {
	if deadline.IsZero() {
		if g.patient.L == nil {
			g.patient.L = &n.mu
		}
		g.patient.Wait()
		return
	}
	if g.ch == nil {
		g.ch = make(chan struct{})
	}
	ch := g.ch
	n.mu.Unlock()
	defer n.mu.Lock()
	t := time.NewTimer(time.Until(deadline))
	defer t.Stop()
	select {
	case <-ch:
	case <-t.C:
	}
}

// expired reports whether a deadline has passed.
func expired(deadline time.Time) bool {
	return !deadline.IsZero() && !time.Now().Before(deadline)
}
