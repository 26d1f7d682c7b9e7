package fabric

import (
	"container/heap"
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// never is later than any event.
const never = time.Duration(math.MaxInt64)

// A task is the action of an event.
type task interface {
	run(n *Net, now time.Duration)
}

// An event is a scheduled task. seq orders the events that have the same time.
type event struct {
	at   time.Duration
	seq  uint64
	task task
}

func (e event) Before(o event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

// A priorityQueue is a min-heap. Only push and pop may change it.
type priorityQueue[T interface{ Before(T) bool }] []T

func (q *priorityQueue[T]) push(x T) { heap.Push(q, x) }
func (q *priorityQueue[T]) pop() T   { return heap.Pop(q).(T) }

func (q priorityQueue[T]) Len() int           { return len(q) }
func (q priorityQueue[T]) Less(i, j int) bool { return q[i].Before(q[j]) }
func (q priorityQueue[T]) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *priorityQueue[T]) Push(x any)        { *q = append(*q, x.(T)) }

func (q *priorityQueue[T]) Pop() any {
	last := len(*q) - 1
	x := (*q)[last]
	*q = slices.Delete(*q, last, last+1)
	return x
}

// schedule queues t to run at the given time. The caller must hold n.mu.
func (n *Net) schedule(at time.Duration, t task) {
	n.scheduled++
	n.events.push(event{at, n.scheduled, t})
	if n.idle {
		n.wakeAt(at)
	}
}

// An alarm is a timer that advances the network. A pending alarm is never moved to an earlier time,
// because the runtime would then scan all timers. An earlier event gets another alarm instead.
type alarm struct {
	at    time.Duration
	timer *time.Timer
}

// wakeAt ensures that an alarm fires no later than at.
func (n *Net) wakeAt(at time.Duration) {
	if len(n.alarms) > 0 && n.alarms[len(n.alarms)-1].at <= at {
		return
	}
	if last := len(n.firedAlarms) - 1; last >= 0 {
		a := n.firedAlarms[last]
		a.at, n.firedAlarms, n.alarms = at, n.firedAlarms[:last], append(n.alarms, a)
		a.timer.Reset(at - n.now())
		return
	}
	a := &alarm{at, time.NewTimer(at - n.now())}
	n.alarms = append(n.alarms, a)
	n.alarmGoroutines.Go(func() {
		for n.awaitAlarm(a) {
		}
	})
}

// awaitAlarm waits for a to fire and advances the network. It reports false if the network has
// ended.
func (n *Net) awaitAlarm(a *alarm) bool {
	<-a.timer.C
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ended {
		return false
	}
	i := slices.Index(n.alarms, a) // the last element, unless alarms fire out of order in real time
	n.alarms, n.firedAlarms = slices.Delete(n.alarms, i, i+1), append(n.firedAlarms, a)
	n.advance()
	return true
}

// Run processes events until ctx ends, and returns nil. It must be called only once. When Run ends,
// all sockets fail, which unblocks the goroutines that wait on them.
func (n *Net) Run(ctx context.Context) error {
	if ctx.Err() == nil {
		n.mu.Lock()
		n.advance()
		n.mu.Unlock()
		<-ctx.Done()
	}
	n.end()
	n.alarmGoroutines.Wait()
	return nil
}

// advance runs the events that are due and sets an alarm for the next one. The caller must hold
// n.mu.
func (n *Net) advance() {
	n.idle = false
	now := n.now()
	for len(n.events) > 0 && n.events[0].at <= now {
		e := n.events.pop()
		e.task.run(n, now)
	}
	if n.idle = true; len(n.events) > 0 {
		n.wakeAt(n.events[0].at)
	}
}

// end fails all sockets and stops the alarm goroutines.
func (n *Net) end() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ended, n.idle = true, false
	for _, h := range n.hosts {
		h.fail(errEnded)
	}
	n.events = nil
	for _, a := range slices.Concat(n.alarms, n.firedAlarms) {
		a.timer.Reset(0)
	}
}

// A condition is a condition variable that supports deadlines. It is guarded by Net.mu.
type condition struct {
	cond sync.Cond     // for waiters without a deadline; waiting does not allocate
	ch   chan struct{} // for waiters with a deadline; closed by broadcast, nil if there are none
}

// broadcast wakes all waiters.
func (g *condition) broadcast() {
	g.cond.Broadcast()
	if g.ch != nil {
		close(g.ch)
		g.ch = nil
	}
}

// wait blocks until g is broadcast or the deadline passes. A zero deadline never passes. The caller
// must hold n.mu, which is released while waiting.
func (n *Net) wait(g *condition, deadline time.Time) {
	if deadline.IsZero() {
		if g.cond.L == nil {
			g.cond.L = &n.mu
		}
		g.cond.Wait()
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
