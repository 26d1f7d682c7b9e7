package notifier

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/receipts"
)

// A swarm is a fake operator's node. It runs in a synctest bubble and captures the log.
type swarm struct {
	t   *testing.T
	dir string

	mu      sync.Mutex // guards the fields below
	status  node.Status
	nodes   []node.NodeView // the operator's node, then r01, r02, …
	events  []node.Event
	order   *order.Order
	metrics map[member.ID]node.MetricsView
	own     map[member.ID][]node.Warning // the members' warnings about themselves
	fails   map[member.ID]error
	asked   map[member.ID]int
	told    []string
	source  func(rule string) receipts.List // this node's receipts
	peer    *swarm                          // the node that responds to requests for receipts

	*Service
	stop func()
}

func newSwarm(t *testing.T, robots int) *swarm {
	s := &swarm{t: t, dir: t.TempDir(), stop: func() {}, metrics: map[member.ID]node.MetricsView{}, fails: map[member.ID]error{}, asked: map[member.ID]int{}}
	s.status = node.Status{Joined: true, Swarm: "orchard", Self: node.Self{ID: "op"}, Quorum: node.Quorum{OK: true}}
	s.nodes = []node.NodeView{{ID: "op", Role: "operator", Self: true, State: "alive"}}
	for i := range robots {
		s.nodes = append(s.nodes, node.NodeView{ID: member.ID(fmt.Sprintf("r%02d", i+1)), Role: "robot", State: "alive", Reports: []node.ReportView{{}}})
	}
	return s
}

func inSwarm(t *testing.T, robots int, test func(*swarm)) {
	synctest.Test(t, func(t *testing.T) {
		s := newSwarm(t, robots)
		defer func() { s.stop() }()
		test(s)
	})
}

// start stops the running service and starts another in the same directory.
func (s *swarm) start(a config.Alerts, change ...func(*Config)) {
	s.stop()
	c := Config{Alerts: a, Dir: s.dir, Swarm: true, Log: slog.New(logTo{slog.DiscardHandler, s})}
	for _, f := range change {
		f(&c)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	service, done := New(c), make(chan error, 1)
	go func() { done <- service.Run(ctx, s) }()
	s.Service, s.stop = service, sync.OnceFunc(func() {
		cancel()
		require.NoError(s.t, <-done)
	})
	synctest.Wait()
}

// within advances time by d and requires exactly these notifications.
func (s *swarm) within(d time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	require.Equal(s.t, want, s.told)
	s.told = nil
}

func (s *swarm) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *swarm) set(state string, robots ...int) {
	s.change(func() {
		for _, i := range robots {
			s.nodes[i].State, s.nodes[i].Goodbye = state, state == "left"
		}
	})
}

func (s *swarm) measure(id member.ID, name string, value float64) {
	s.change(func() { s.metrics[id] = node.MetricsView{Metrics: []node.MetricView{{Name: name, Value: value}}} })
}

func (s *swarm) warn(all ...node.Warning) { s.change(func() { s.status.Warnings = all }) }

func (s *swarm) Ready() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

func (s *swarm) Status() *node.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.status
	for i := range s.nodes {
		if s.nodes[i].State == "alive" {
			out.Members.Alive++
		}
	}
	return &out
}

func (s *swarm) Nodes() *node.Nodes {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &node.Nodes{Nodes: slices.Clone(s.nodes)}
}

func (s *swarm) View() *node.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &node.View{Order: s.order}
}

func (s *swarm) Events(uint64) []node.Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.events
}

func (s *swarm) Metrics(_ context.Context, id member.ID, _ bool) (*node.MetricsView, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == "" {
		id = s.status.Self.ID
	} else {
		s.asked[id]++
	}
	if err := s.fails[id]; err != nil {
		return nil, err
	}
	m := s.metrics[id]
	m.Node = id
	return &m, nil
}

func (s *swarm) Warnings(_ context.Context, id member.ID) ([]node.Warning, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.own[id]), s.fails[id]
}

// logTo is a log handler that captures alert messages.
type logTo struct {
	slog.Handler
	s *swarm
}

func (logTo) Enabled(context.Context, slog.Level) bool { return true }

func (l logTo) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "text" {
			l.s.change(func() { l.s.told = append(l.s.told, r.Message[len("alert "):]+": "+a.Value.String()) })
		}
		return true
	})
	return nil
}
