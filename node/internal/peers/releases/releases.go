// Package releases tells a robot which releases its peers run. Health reports go only to voters and operators.
//
// Every member gossips the low byte of the sum of its release counters. In a swarm with one component, that
// usually identifies the release, and costs no traffic. Otherwise the peer is asked, but only when a caller
// needs the result, and only once for each value of the byte.
package releases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

const (
	format = 1
	// retryAfter is the delay after a failed request. An older robot refuses every request.
	retryAfter = 30 * time.Second
	// maxRequests limits the concurrent requests.
	maxRequests = 8
	// maxWait is how long a caller waits for new requests to start. The rest are left to the next call.
	maxWait = time.Second
)

var protocol = rpc.Method[request, response]{
	Name: "/starling/running/1", Format: format, Idempotent: true, MaxRequest: 16, MaxResponse: 2 << 10,
	Check: func(r *response) error {
		if len(r.Running) > member.MaxComponents || lists.Count(r.Running, func(x running) bool { return !manifest.ValidName(x.Component) }) > 0 {
			return errors.New("invalid list of components")
		}
		return nil
	},
}

type request struct {
	Format uint `cbor:"0,keyasint"`
}

type response struct {
	Format  uint      `cbor:"0,keyasint"`
	Running []running `cbor:"1,keyasint"`
}

type running struct {
	Component string          `cbor:"0,keyasint"`
	Release   manifest.Digest `cbor:"1,keyasint"`
}

// An answer is a peer's response. It holds for as long as the peer gossips the same byte and stays online.
type answer struct {
	key     envelope.Key
	hint    uint8
	since   time.Time // gossip.Member.Since
	asked   time.Time
	known   bool
	running []running
}

// A Tracker knows the releases of a robot's peers.
type Tracker struct {
	cluster  *cluster.State
	rpc      *rpc.Client
	programs *programs.Set
	log      *slog.Logger

	mu      sync.Mutex // guards answers
	answers map[member.Index]answer
}

// New returns a Tracker.
func New(c *cluster.State, rc *rpc.Client, ps *programs.Set, log *slog.Logger) *Tracker {
	return &Tracker{cluster: c, rpc: rc, programs: ps, log: log, answers: map[member.Index]answer{}}
}

// Protocols lists the protocols that the Tracker serves.
func (t *Tracker) Protocols() []rpc.Protocol {
	return []rpc.Protocol{protocol.Serve(func(context.Context, envelope.Key, *request) (*response, error) {
		return &response{format, t.own()}, nil
	})}
}

func (t *Tracker) own() (all []running) {
	for _, r := range t.programs.Components() {
		if d := r.Runs(); !d.IsZero() {
			all = append(all, running{r.Name(), d})
		}
	}
	return all
}

// ofPeers returns the releases of the other online robots, as far as they are known after the requests that
// are due.
func (t *Tracker) ofPeers(ctx context.Context, v *verified.View, online map[member.Index]gossip.Member) map[member.Index][]running {
	ctx, cancel := context.WithTimeout(ctx, maxWait+t.cluster.Timing.Call/4)
	defer cancel()
	byHint, began, all := releasesByHint(v.Trust.Releases()), time.Now(), map[member.Index][]running{}
	peers := lists.Filter(v.Roster.Robots(), func(m member.Member) bool {
		g, seen := online[m.Index]
		return seen && g.State <= gossip.Suspect && m.Index != v.Self
	})
	var requests errgroup.Group
	requests.SetLimit(maxRequests)
	for _, m := range peers {
		if a, due := t.lookUp(m.Key, online[m.Index], byHint); due && time.Since(began) < maxWait {
			requests.Go(func() error { t.ask(ctx, m.Index, a); return nil })
		}
	}
	_ = requests.Wait() // ask logs its errors
	for _, m := range peers {
		if a, _ := t.lookUp(m.Key, online[m.Index], byHint); a.known {
			all[m.Index] = a.running
		}
	}
	return all
}

// ask completes a and stores it, even after a failure.
func (t *Tracker) ask(ctx context.Context, i member.Index, a answer) {
	if r, err := protocol.Call(ctx, t.rpc, a.key, request{format}); err != nil {
		t.log.Debug("cannot fetch a member's releases", "member", i, "err", err)
	} else {
		a.known, a.running = true, r.Running
	}
	a.asked = time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.answers[i] = a
}

// lookUp returns what is known about an online peer, and whether a request is due. byHint is the result of
// releasesByHint.
func (t *Tracker) lookUp(key envelope.Key, g gossip.Member, byHint map[uint8][]running) (_ answer, due bool) {
	if r := byHint[g.Meta.Release]; len(r) == 1 {
		return answer{known: true, running: r}, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.answers[g.Index]
	if a.key != key || a.hint != g.Meta.Release || !a.since.Equal(g.Since) {
		return answer{key: key, hint: g.Meta.Release, since: g.Since}, true
	}
	return a, !a.known && time.Since(a.asked) > retryAfter
}

// releasesByHint groups the signed releases by the byte that a robot gossips for them. The result is empty
// if there are several components. It omits zero, which may also mean that no release is installed.
func releasesByHint(signed []trust.Listed) map[uint8][]running {
	all, component := map[uint8][]running{}, ""
	for _, l := range signed {
		if l.Component == manifest.AgentComponent || l.Component == fleetconfig.Component {
			continue
		}
		if component = cmp.Or(component, l.Component); component != l.Component {
			return nil
		}
		all[uint8(l.Ref.Counter)] = append(all[uint8(l.Ref.Counter)], running{component, l.Ref.Digest})
	}
	delete(all, 0)
	return all
}

// State returns the state of this robot and its peers. The error is nodeerr.ErrNotReady.
func (t *Tracker) State(ctx context.Context) (*model.RobotState, error) {
	v := t.cluster.ReadyView()
	if v == nil || v.Me() == nil {
		return nil, nodeerr.ErrNotReady
	}
	s := &model.RobotState{
		Schema: model.RobotSchema, Name: v.ID, Swarm: v.Swarm, Labels: labelsOf(v.Me()), Releases: versions(v, t.own()),
		Frozen: v.Halted, FreezeReason: v.HaltReason, Peers: []model.Peer{}, UpdatesWaiting: t.programs.UpdatesWaiting(),
	}
	online := t.cluster.Members()
	announced := t.ofPeers(ctx, v, online)
	for _, m := range v.Roster.Robots() {
		if g, seen := online[m.Index]; seen && g.State <= gossip.Suspect && m.Index != v.Self {
			p := model.Peer{Name: m.ID, Labels: labelsOf(&m), Responding: g.State == gossip.Alive}
			if r, known := announced[m.Index]; known {
				p.Releases = versions(v, r)
			}
			s.Peers = append(s.Peers, p)
		}
	}
	s.Tag = manifest.Sum(fmt.Append(nil, *s)).Short() // maps are printed in the order of their keys
	return s, nil
}

// Complete adds the announced releases to the online robots in all that have no reports, if this node is a robot.
func (t *Tracker) Complete(ctx context.Context, all *model.Nodes) *model.Nodes {
	v := t.cluster.ReadyView()
	if v == nil || v.Me() == nil || v.Me().Role != member.Robot {
		return all
	}
	unreported := maps.Clone(t.cluster.Members())
	for i := range all.Nodes {
		if len(all.Nodes[i].Reports) > 0 { // a voter need not ask
			delete(unreported, all.Nodes[i].Index)
		}
	}
	announced := t.ofPeers(ctx, v, unreported)
	for i := range all.Nodes {
		w := &all.Nodes[i]
		for _, r := range announced[w.Index] {
			w.Reports = append(w.Reports, model.ReportView{Component: r.Component, Running: v.ReleaseName(r.Release), Program: member.ProgramUnknown, Announced: true})
		}
	}
	return all
}

func labelsOf(m *member.Member) map[string]string {
	if labels := policy.OrdinaryLabels(m.Labels); labels != nil {
		return labels
	}
	return map[string]string{}
}

// versions names releases. A release that this node does not know is named by its digest.
func versions(v *verified.View, all []running) map[string]string {
	out := map[string]string{}
	for _, r := range all {
		if name := v.ReleaseName(r.Release); name != nil {
			out[r.Component] = cmp.Or(name.Version, r.Release.Short())
		}
	}
	return out
}
