package notifier

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/receipts"
)

const (
	// maxSenders limits the other members whose receipts are requested.
	maxSenders = 4
	// queryTimeout limits one request for receipts.
	queryTimeout = 5 * time.Second
	// maxPause is the longest time between two evaluations for which this node counts as having
	// monitored the swarm continuously. A suspended laptop exceeds it.
	maxPause = time.Minute
)

// A duplicateFilter keeps several nodes from posting the same alert to the same webhook.
//
// A message is skipped only if other nodes prove that they have delivered all its alerts. If a
// node does not respond, runs an older build, or has another webhook, both nodes send. Commands are
// never skipped, because the same command has different effects on different machines.
//
// Nodes detect a problem at about the same time. So that they do not race, a node waits briefly for
// senders of higher priority: base stations come before laptops, then lower member indexes first.
type duplicateFilter struct {
	cfg   *Config
	rules []string
	peers receipts.Peers
	// grace is how long a message waits for a sender of higher priority, and retry how often that
	// sender is queried meanwhile.
	grace, retry time.Duration
	log          *slog.Logger

	mu       sync.Mutex // guards the fields below; not held across requests
	secret   []byte     // identifies the destination; nil before the first evaluation
	self     member.ID
	senders  []sender
	observed time.Time                   // wall-clock time of the last evaluation
	handled  map[alertstate.Key]handling // at most alertstate.Max
}

// A sender is another online member that may send the swarm's alerts.
type sender struct {
	id    member.ID
	first bool // it has a higher priority than this node
}

// A handling records the last message that this node sent or skipped for an alert.
type handling struct {
	state alertstate.State
	at    time.Time // by the wall clock, which also advances during a suspend
	// offered reports that this node delivered the message itself and has monitored the swarm since.
	offered bool
}

func wallClock() time.Time { return time.Now().Round(0) }

// observe updates the list of senders. Call it for each evaluation.
func (f *duplicateFilter) observe(s *node.Status, nodes []node.NodeView) {
	var all []*node.NodeView
	for i := range nodes {
		if w := &nodes[i]; w.Self || w.Online() && !w.Revoked && w.RoleValue() != member.Robot {
			all = append(all, w)
		}
	}
	laptop := func(w *node.NodeView) int {
		if w.RoleValue() == member.Base {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b *node.NodeView) int { return cmp.Or(laptop(a)-laptop(b), cmp.Compare(a.Index, b.Index)) })
	rank := slices.IndexFunc(all, func(w *node.NodeView) bool { return w.Self })

	f.mu.Lock()
	defer f.mu.Unlock()
	f.self, f.secret, f.senders = s.Self.ID, destination(f.cfg, s), nil
	for i, w := range all {
		if !w.Self && len(f.senders) < maxSenders {
			f.senders = append(f.senders, sender{w.ID, i < rank})
		}
	}
	if f.paused() || s.Members.Alive+s.Members.Suspect <= 1 { // alerts may have ended and begun again unnoticed
		for k, h := range f.handled {
			f.handled[k] = handling{state: h.state, at: h.at}
		}
	}
	f.observed = wallClock()
}

// paused reports whether evaluations were interrupted. The caller holds f.mu.
func (f *duplicateFilter) paused() bool { return wallClock().Sub(f.observed).Abs() > maxPause }

// destination returns a value that is equal on two nodes only if their webhooks reach the same
// recipient.
func destination(c *Config, s *node.Status) []byte {
	machine := ""
	if u, err := url.Parse(c.Webhook); err != nil || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback() {
		machine = s.Self.Address
	}
	target, format := webhookTarget(&c.Alerts)
	return fmt.Appendf(nil, "%q %q %q %q %q", s.Swarm, machine, target, format, c.WebhookHeaders) // maps print sorted
}

// token returns the proof that the member from has delivered the given state of an alert. With an
// empty state it proves that the member sends the rule.
func token(secret []byte, from member.ID, k alertstate.Key, state alertstate.State) receipts.Token {
	mac := hmac.New(sha256.New, secret)
	mac.Write(fmt.Appendf(nil, "%q %q %q %q %q", from, k.Rule, k.Member, k.Name, state))
	return receipts.Token(mac.Sum(nil))
}

// receipts returns this node's receipts for a rule.
func (f *duplicateFilter) receipts(rule string) (l receipts.List) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.paused() || !slices.Contains(f.rules, rule) {
		return l
	}
	l.Sender = token(f.secret, f.self, alertstate.Key{Rule: rule}, "")
	for k, h := range f.handled {
		if age := wallClock().Sub(h.at); k.Rule == rule && h.offered && age >= 0 {
			l.Receipts = append(l.Receipts, receipts.Receipt{Token: token(f.secret, f.self, k, h.state), AgeMillis: uint64(age.Milliseconds())})
		}
	}
	return l
}

// record notes that this node has delivered a notice itself, or has skipped it.
func (f *duplicateFilter) record(n *alertstate.Notice, delivered bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := wallClock()
	maps.DeleteFunc(f.handled, func(_ alertstate.Key, h handling) bool {
		return h.state != alertstate.Begun && now.Sub(h.at) > maxMessageAge
	})
	for i := range n.Alerts {
		if _, known := f.handled[n.Alerts[i].Key]; known || len(f.handled) < alertstate.Max { // an alert beyond the limit is sent twice
			f.handled[n.Alerts[i].Key] = handling{n.State, now, delivered}
		}
	}
}

// isDuplicate reports whether other nodes have delivered a notice, which this node raised at the given
// time. It may wait for them until the grace period is over.
func (f *duplicateFilter) isDuplicate(ctx context.Context, n *alertstate.Notice, raised time.Time) bool {
	for n.State != alertstate.Dropped { // that depends on this node's configuration
		delivered, expected := f.query(ctx, n)
		if delivered || !expected || time.Since(raised).Abs() >= f.grace || !async.Sleep(ctx, f.retry) {
			return delivered
		}
	}
	return false
}

// query requests the receipts of the other senders. It reports whether they cover all alerts of a
// notice, and whether a sender of higher priority can be expected to deliver the notice.
func (f *duplicateFilter) query(ctx context.Context, n *alertstate.Notice) (delivered, expected bool) {
	// missing maps each alert to the time before which a receipt belongs to an earlier occurrence.
	missing := map[alertstate.Key]time.Time{}
	f.mu.Lock()
	secret, senders := f.secret, f.senders
	for i := range n.Alerts {
		a := &n.Alerts[i]
		missing[a.Key] = f.handled[a.Key].at
		if n.State == alertstate.Over && missing[a.Key].IsZero() {
			missing[a.Key] = a.Since.Round(0)
		}
	}
	f.mu.Unlock()

	for _, s := range senders {
		within, cancel := context.WithTimeout(ctx, queryTimeout)
		asked := wallClock()
		l, err := f.peers.Query(within, s.id, n.Rule)
		cancel()
		if err != nil {
			f.log.Debug("alert receipts not available", "member", s.id, "err", err)
			continue
		}
		expected = expected || s.first && l.Sender == token(secret, s.id, alertstate.Key{Rule: n.Rule}, "")
		ages := map[receipts.Token]uint64{}
		for _, r := range l.Receipts {
			ages[r.Token] = r.AgeMillis
		}
		maps.DeleteFunc(missing, func(k alertstate.Key, after time.Time) bool {
			age, found := ages[token(secret, s.id, k, n.State)]
			return found && age <= uint64(max(asked.Sub(after).Milliseconds(), 0))
		})
	}
	return len(missing) == 0, expected
}
