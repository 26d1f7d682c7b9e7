package notifier

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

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
