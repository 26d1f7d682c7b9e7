package discovery

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// maxRunningTasks limits the concurrent attempts of one taskQueue.
	maxRunningTasks = 4
	// maxAttempts ends a task that keeps failing, so that a failure causes no periodic traffic.
	maxAttempts = 7
)

// A taskQueue runs at most one task per member, and retries it with exponential backoff.
type taskQueue struct {
	wake chan struct{} // capacity 1

	mu    sync.Mutex // guards tasks and their fields
	tasks []*task    // in the order of their start
}

type task struct {
	key      envelope.Key
	attempts int // since the last start
	due      time.Time
	running  bool
}

func newTaskQueue() *taskQueue { return &taskQueue{wake: make(chan struct{}, 1)} }

// start schedules an immediate attempt, and resets the member's backoff. If an attempt is running,
// another follows it.
func (q *taskQueue) start(key envelope.Key) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.IndexFunc(q.tasks, func(t *task) bool { return t.key == key }); i >= 0 {
		q.tasks[i].attempts, q.tasks[i].due = 0, time.Time{}
	} else {
		q.tasks = append(q.tasks, &task{key: key})
	}
	async.Signal(q.wake)
}

// run makes the attempts until ctx ends. The function do gets the attempt's number, counted from 1,
// and reports whether the task is complete. The first retry follows after the duration backoff.
func (q *taskQueue) run(ctx context.Context, backoff time.Duration, do func(context.Context, envelope.Key, int) bool) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for ctx.Err() == nil {
		t, attempt, later := q.next()
		if t != nil {
			attempts.Go(func() { q.finish(t, do(ctx, t.key, attempt), backoff) })
			continue
		}
		select {
		case <-ctx.Done():
		case <-q.wake:
		case <-later:
		}
	}
}

// next marks a due task as running and returns it. Otherwise it returns a channel that fires when
// the next task is due, or nil.
func (q *taskQueue) next() (first *task, attempt int, later <-chan time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	running := 0
	for _, t := range q.tasks {
		if t.running {
			running++
		} else if first == nil || t.due.Before(first.due) {
			first = t
		}
	}
	if first == nil || running == maxRunningTasks {
		return nil, 0, nil
	}
	if wait := time.Until(first.due); wait > 0 {
		return nil, 0, time.After(wait)
	}
	first.running = true
	first.attempts++
	return first, first.attempts, nil
}

func (q *taskQueue) finish(t *task, complete bool, backoff time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.running = false
	switch {
	case t.attempts == 0: // it was started again meanwhile
	case complete || t.attempts == maxAttempts:
		q.tasks = slices.DeleteFunc(q.tasks, func(o *task) bool { return o == t })
	default:
		t.due = time.Now().Add(backoff << (t.attempts - 1))
	}
	async.Signal(q.wake)
}
