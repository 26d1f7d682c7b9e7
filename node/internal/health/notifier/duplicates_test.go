package notifier

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/receipts"
)

func (s *swarm) AlertReceipts() receipts.Peers { return s }

func (s *swarm) Serve(source func(string) receipts.List) { s.change(func() { s.source = source }) }

func (s *swarm) Query(_ context.Context, _ member.ID, rule string) (receipts.List, error) {
	var peer *swarm
	s.change(func() { peer = s.peer })
	if peer == nil {
		return receipts.List{}, errors.New("protocol not supported")
	}
	var source func(string) receipts.List
	peer.change(func() { source = peer.source })
	return source(rule), nil
}

// A chat is a webhook that several nodes post to.
type chat struct {
	mu      sync.Mutex
	refuses string // the node whose requests fail
	got     []string
}

func (c *chat) RoundTrip(r *http.Request) (*http.Response, error) {
	var m api.AlertMessage
	err := json.NewDecoder(r.Body).Decode(&m)
	time.Sleep(time.Second) // long enough for two senders to race
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil || m.From == c.refuses {
		return nil, errors.New("no route to host")
	}
	c.got = append(c.got, m.From+" "+m.State)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// A pair is a laptop and a base station that monitor the same swarm.
type pair struct {
	laptop, base *swarm
	chat
}

func inPair(t *testing.T, test func(*pair)) {
	inSwarm(t, 1, func(laptop *swarm) {
		base := newSwarm(laptop.t, 1)
		defer func() { base.stop() }()
		p := &pair{laptop: laptop, base: base}
		client.Transport = &p.chat
		laptop.t.Cleanup(func() { client.Transport = nil })
		for _, s := range []*swarm{laptop, base} {
			s.nodes[0].Self = s == laptop
			s.nodes = append(s.nodes, node.NodeView{ID: "base", Index: 2, Role: "base", State: "alive", Self: s == base})
			s.source = func(string) receipts.List { return receipts.List{} }
		}
		base.status.Self.ID, base.peer, laptop.peer = "base", laptop, base
		test(p)
	})
}

// after sets the warnings of both nodes, and requires the messages of the next ten minutes.
func (p *pair) after(warnings []node.Warning, want ...string) {
	p.laptop.t.Helper()
	p.laptop.warn(warnings...)
	p.base.warn(warnings...)
	time.Sleep(10 * minute)
	p.mu.Lock()
	defer p.mu.Unlock()
	require.ElementsMatch(p.laptop.t, want, p.got)
	p.got = nil
}

var problem = []node.Warning{expired}

func TestLaptopAndBaseSendAnAlertOnce(t *testing.T) {
	inPair(t, func(p *pair) {
		p.laptop.start(hooked)
		p.base.start(hooked)
		for range 2 {
			p.after(problem, "base begun")
			p.after(nil, "base over")
		}
		require.Equal(t, api.AlertWay{Way: "webhook", To: "hook.test", Skipped: 4}, p.laptop.Alerts().Ways[1])
	})
}

func TestLaptopThatStartsLaterRepeatsNothing(t *testing.T) {
	inPair(t, func(p *pair) {
		p.base.start(hooked)
		p.after(problem, "base begun")
		p.laptop.start(hooked)
		p.after(problem)
		p.base.stop()
		p.after(nil, "op over")
	})
}

func TestLaptopSendsIfTheBaseCannot(t *testing.T) {
	inPair(t, func(p *pair) {
		p.refuses = "base"
		p.laptop.start(hooked)
		p.base.start(hooked)
		p.after(problem, "op begun")
		require.EqualValues(t, 1, p.base.Alerts().Ways[1].Skipped)
	})
}

func TestBothSendWhenInDoubt(t *testing.T) {
	local := config.Alerts{Webhook: "http://localhost:8080/"}
	for name, start := range map[string]func(*pair){
		"another webhook": func(p *pair) {
			p.laptop.start(config.Alerts{Webhook: "http://hook.test/other"})
			p.base.start(hooked)
		},
		"other headers": func(p *pair) {
			p.laptop.start(config.Alerts{Webhook: hooked.Webhook, WebhookHeaders: config.Variables{"Channel": "ops"}})
			p.base.start(hooked)
		},
		"a webhook on each machine": func(p *pair) {
			p.laptop.status.Self.Address, p.base.status.Self.Address = "192.0.2.1", "192.0.2.2"
			p.laptop.start(local)
			p.base.start(local)
		},
		"an older build": func(p *pair) {
			p.laptop.peer, p.base.peer = nil, nil
			p.laptop.start(hooked)
			p.base.start(hooked)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, func(p *pair) {
				start(p)
				p.after(problem, "base begun", "op begun")
			})
		})
	}
}

// The base misses the end of an alert. Its old receipt must not hide the next occurrence.
func TestOldReceiptHidesNoNewAlert(t *testing.T) {
	inPair(t, func(p *pair) {
		p.laptop.start(hooked)
		p.base.start(hooked)
		p.after(problem, "base begun")
		p.laptop.warn()
		time.Sleep(10 * minute)
		p.after(problem, "op over", "op begun")
	})
}

// A node that was cut off from the swarm cannot know whether its alerts have ended meanwhile.
func TestIsolatedNodeWithdrawsItsReceipts(t *testing.T) {
	inPair(t, func(p *pair) {
		p.laptop.start(hooked)
		p.after(problem, "op begun")
		p.laptop.set("dead", 1, 2)
		time.Sleep(minute)
		p.laptop.set("alive", 1, 2)
		p.base.start(hooked)
		p.after(problem, "base begun")
	})
}
