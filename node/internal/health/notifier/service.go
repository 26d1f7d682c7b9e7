// Package notifier raises a node's alerts. It reads the node's status and polls robots for their
// metrics. Package status detects the conditions, and package alertstate decides which changes to notify.
// The notifications go to the log, a command and a webhook.
//
// Alerting never blocks or stops the node. Its own failures appear as status warnings. Notified
// alerts are persisted, so a restart does not repeat them. Only a message that was being sent
// during a power cut is sent twice, with the same ID.
package notifier

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/health/status"
	"github.com/starling-swarm/starling/node/internal/receipts"
)

// Node is the part of *node.Node that a Service uses.
type Node interface {
	Ready() <-chan struct{}
	Status() *node.Status
	Nodes() *node.Nodes
	View() *node.View
	AlertReceipts() receipts.Peers
	Events(since uint64) []node.Event
	Metrics(ctx context.Context, id member.ID, day bool) (*node.MetricsView, error)
}

// Config configures a Service.
type Config struct {
	config.Alerts
	Dir     string // the node's state directory
	Profile string
	// Swarm enables monitoring of all members. Otherwise the Service monitors only this member, and
	// only if a command or webhook is configured or Scraped is set.
	Swarm    bool
	Scraped  bool                    // Prometheus can scrape this node
	Launcher func() install.Launcher // runs the alert command
	Log      *slog.Logger
}

// A Service raises the alerts of one node. It is safe for concurrent use. Run may be called once.
type Service struct {
	cfg       Config
	intervals intervals
	rules     []string // the enabled rules
	out       *outbox
	poller    *poller
	testing   chan struct{} // semaphore that allows one test at a time

	self     atomic.Pointer[node.Status]    // identifies this node in test messages; nil until the node is ready
	shown    atomic.Pointer[api.Alerts]     // the latest alerts, without channel status
	warnings atomic.Pointer[[]node.Warning] // the active alerts that the node's own status lacks
	logged   atomic.Uint64                  // number of messages logged
	saveErr  atomic.Pointer[string]         // the error of the last save; nil if it succeeded

	// The fields below are owned by Run.
	began    time.Time
	tracker  *alertstate.Tracker
	goodbyes map[string]bool
}

// New returns a Service. It opens no files and starts no goroutines.
func New(c Config) *Service {
	c.Alerts = c.Alerts.WithDefaults()
	s := &Service{cfg: c, intervals: profileIntervals[cmp.Or(c.Profile, node.DefaultProfile)], rules: []string{}, testing: make(chan struct{}, 1)}
	s.out, s.poller = newOutbox(channelsOf(&s.cfg), c.Log), &poller{every: c.AskEvery, pause: s.intervals.poll}
	for _, r := range status.Rules {
		if (c.Swarm || r.Local && s.hasAudience()) && !slices.Contains(c.Disable, r.Name) && !slices.Contains(c.Disable, "all") {
			s.rules = append(s.rules, r.Name)
		}
	}
	s.poller.metrics, s.poller.warnings = status.NeedsMetrics(s.rules), status.NeedsWarnings(s.rules)
	s.shown.Store(s.emptyAlerts())
	return s
}

// hasAudience reports whether alerts reach anything but the log.
func (s *Service) hasAudience() bool { return len(s.out.channels) > 0 || s.cfg.Scraped }

// Run waits until the node is ready and then raises alerts until ctx ends. It always returns nil.
func (s *Service) Run(ctx context.Context, n Node) error {
	select {
	case <-ctx.Done():
		return nil
	case <-n.Ready():
	}
	s.self.Store(n.Status())
	if !s.cfg.Swarm && !s.hasAudience() {
		return nil
	}
	m, err := loadState(s.path(), s.self.Load().Swarm)
	if err != nil {
		s.cfg.Log.Warn("cannot read the saved alerts; some may be sent again", "err", err)
	}
	quiet := s.cfg.QuietTime
	s.began = time.Now()
	s.tracker, s.goodbyes = alertstate.New(alertstate.Timing{GroupWait: quiet / 20, MinInterval: quiet, ResolveAfter: quiet / 5, FlapWindow: 24 * quiet}, m.Notified), m.Goodbyes
	s.out.add(m.Queue)
	if s.cfg.Swarm && s.cfg.Webhook != "" {
		s.out.filter = &duplicateFilter{
			cfg: &s.cfg, rules: s.rules, peers: n.AlertReceipts(), log: s.cfg.Log, handled: map[alertstate.Key]handling{},
			grace: quiet/20 + 3*s.intervals.evaluate, retry: s.intervals.evaluate / 2,
		}
		s.out.filter.peers.Serve(s.out.filter.receipts)
	}

	var others sync.WaitGroup
	for i := range s.out.channels {
		others.Go(func() { s.out.deliver(ctx, i) })
	}
	if s.cfg.Swarm && (s.poller.metrics || s.poller.warnings) {
		others.Go(func() {
			s.poller.run(ctx, n, func(id string, err error) { s.cfg.Log.Debug("cannot poll a member", "member", id, "err", err) })
		})
	}
	tick := time.NewTicker(s.intervals.evaluate)
	defer tick.Stop()
	for s.step(ctx, n); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-tick.C:
			s.step(ctx, n)
		case <-s.out.changed:
			s.save(nil)
		}
	}
	others.Wait()
	if len(s.out.changed) > 0 {
		s.save(nil)
	}
	return nil
}

// step evaluates the rules once and sends the resulting notifications.
func (s *Service) step(ctx context.Context, n Node) {
	in := status.Input{Now: time.Now(), Status: n.Status(), Nodes: n.Nodes().Nodes, Events: n.Events(0)}
	if len(in.Nodes) == 0 {
		return // without a roster, every member would appear revoked
	}
	if v := n.View(); v != nil {
		in.Order = v.Order
	}
	c, shown, goodbyes := &s.cfg, s.emptyAlerts(), cleanShutdowns(in.Nodes, s.goodbyes)
	in.Monitor = &status.Monitor{
		Rules: s.rules, Swarm: c.Swarm, Ignore: c.Ignore, SilentFor: c.SilentFor, HeldFor: c.HeldFor, QuorumFor: c.QuorumFor,
		DelayScale:   float64(c.QuietTime) / float64(config.Alerts{}.WithDefaults().QuietTime),
		BatteryBelow: float64(c.BatteryBelow), DiskAbove: float64(c.DiskAbove),
		Goodbyes: goodbyes,
	}
	in.Monitor.Metrics, in.Monitor.Warnings = s.pollResults(ctx, n, in.Status, in.Nodes, shown)
	result := status.Evaluate(in)
	var holding []alertstate.Condition
	for i := range result.Findings {
		holding = append(holding, result.Findings[i].Condition)
	}
	notices := s.tracker.Step(in.Now, holding, result.Classify)
	messages := lists.Map(notices, func(n alertstate.Notice) api.AlertMessage { return compose(in.Now, in.Status, n) })
	letters, news := s.out.address(messages), s.cfg.Swarm && !maps.Equal(goodbyes, s.goodbyes)
	for i := range letters {
		letters[i].notice = &notices[i]
	}
	if s.out.filter != nil {
		s.out.filter.observe(in.Status, in.Nodes)
	}
	if s.goodbyes = goodbyes; news || len(messages) > 0 || s.saveErr.Load() != nil {
		s.save(letters)
	}
	for i := range messages {
		logMessage(s.cfg.Log, &messages[i])
		s.logged.Add(1)
	}
	s.out.add(letters)
	active := s.tracker.Active()
	shown.On, shown.LeftOut = view(active), s.tracker.Overflow()
	s.warnings.Store(new(result.Warnings(active)))
	s.shown.Store(shown)
	s.self.Store(in.Status)
}

// pollResults returns the latest metrics and warnings of the online members. Only a base station
// polls laptops. It also updates the API document given as shown, by listing
// the members whose metrics are not available.
func (s *Service) pollResults(ctx context.Context, n Node, self *node.Status, nodes []node.NodeView, shown *api.Alerts) (map[string]status.Metrics, map[string][]node.Warning) {
	var others []string
	metered, online, laptops := map[string]bool{}, map[string]int64{}, map[string]bool{}
	for i := range nodes {
		if w := &nodes[i]; s.cfg.Swarm && w.Online() && !w.Self && !w.Revoked && (w.RoleValue() != member.Operator || self.Self.RoleValue() == member.Base) && !slices.Contains(s.cfg.Ignore, string(w.ID)) {
			others, metered[string(w.ID)] = append(others, string(w.ID)), w.Metered
			online[string(w.ID)], laptops[string(w.ID)] = w.SinceSeconds, w.RoleValue() == member.Operator
		}
	}
	all, out, warnings := s.poller.setMembers(others, metered, online), map[string]status.Metrics{}, map[string][]node.Warning{}
	for _, id := range others {
		if all[id].hasWarnings {
			warnings[id] = all[id].warnings
		}
		if all[id].known {
			out[id] = all[id].Metrics
		} else if s.poller.metrics && !laptops[id] {
			shown.Unasked = append(shown.Unasked, id)
		}
		if all[id].older {
			shown.Older = append(shown.Older, id)
		}
	}
	if !s.poller.metrics {
		return nil, warnings
	}
	if m, err := n.Metrics(ctx, "", false); err == nil { // on error, this node's own alerts stay unchanged
		out[string(m.Node)] = newPollResult(m, pollResult{known: time.Since(s.began) >= s.cfg.AskEvery}).Metrics
	}
	return out, warnings
}

func (s *Service) path() string { return filepath.Join(s.cfg.Dir, "alerts") }

// save writes the notified alerts and the message queue to disk. The parameter more holds messages
// that the caller is about to queue, which are saved too. Notifications are sent even if saving
// fails.
func (s *Service) save(more []queuedMessage) {
	letters := append(s.out.waiting(), more...)
	m := savedState{stateFormat, s.self.Load().Swarm, s.tracker.Notified(), letters[max(0, len(letters)-maxQueued):], s.goodbyes}
	if err := m.save(s.path()); err != nil {
		s.cfg.Log.Warn("cannot save the alerts", "err", err)
		s.saveErr.Store(new(errorText(err)))
		return
	}
	s.saveErr.Store(nil)
}

// AddWarnings adds the active alerts that a status does not show yet. It also adds warnings if alerts
// cannot be delivered or saved.
func (s *Service) AddWarnings(to *node.Status) {
	if more := s.warnings.Load(); more != nil {
		to.Warnings = append(to.Warnings, *more...)
	}
	for _, w := range s.out.channelStatus() {
		if w.Error != "" {
			to.Warnings = append(to.Warnings, node.Warning{
				Code: "alerts_unsent", Text: fmt.Sprintf("cannot deliver alerts through the %s (%d queued, %d dropped): %s", w.Way, w.Waiting, w.Lost, w.Error),
				Next: "fix the " + w.Way + ", or alerts." + w.Way + " in this node's configuration, then run: starling alerts test",
			})
		}
	}
	if why := s.saveErr.Load(); why != nil {
		to.Warnings = append(to.Warnings, node.Warning{Code: "alerts_unsaved", Text: "cannot save the alert state, so a restart may send alerts again: " + *why, Next: "check the disk that holds " + s.cfg.Dir})
	}
}

// emptyAlerts returns the API document for a node without active alerts.
func (s *Service) emptyAlerts() *api.Alerts {
	a := &api.Alerts{Schema: api.AlertsSchema, Watches: "self", Rules: s.rules, On: []api.Alert{}, Unasked: []string{}, Older: []string{}}
	switch {
	case len(s.rules) == 0:
		a.Watches = "nothing"
	case s.cfg.Swarm:
		a.Watches = "swarm"
	}
	return a
}

// Alerts returns the active alerts of the last evaluation and the current state of the channels.
func (s *Service) Alerts() *api.Alerts {
	a := *s.shown.Load()
	a.Ways = append([]api.AlertWay{{Way: "log", Sent: s.logged.Load()}}, s.out.channelStatus()...)
	return &a
}

// Test sends one test message through each channel, ahead of queued messages and without retries.
// It returns node.ErrNotReady or ctx's error on failure.
func (s *Service) Test(ctx context.Context) (*api.AlertTest, error) {
	self := s.self.Load()
	if self == nil {
		return nil, node.ErrNotReady
	}
	select {
	case s.testing <- struct{}{}:
		defer func() { <-s.testing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	m := newMessage(time.Now(), self, "test", "test")
	m.Text = "test alert from " + m.From + " in swarm " + m.Swarm + ": no action is needed"
	logMessage(s.cfg.Log, &m)
	out := &api.AlertTest{Schema: api.AlertTestSchema, Ways: make([]api.AlertWay, 1+len(s.out.channels))}
	out.Ways[0] = api.AlertWay{Way: "log", Sent: 1}
	var all sync.WaitGroup
	for i, w := range s.out.channels {
		all.Go(func() {
			_, err := w.send(ctx, &m, 1)
			out.Ways[1+i] = api.AlertWay{Way: w.name, To: w.to, Error: errorText(err)}
			if err == nil {
				out.Ways[1+i].Sent = 1
				s.out.recordAttempt(i, m.ID, nil, false) // the channel works, so clear its status warning
			}
		})
	}
	all.Wait()
	return out, ctx.Err()
}
