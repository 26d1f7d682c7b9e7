package adversary

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/hostile"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/join"
)

// signTwice repeatedly signs two different orders for the same index and sends both signatures to
// the voters.
func signTwice(ctx context.Context, v *adversary) error {
	n := uint64(0)
	repeat(ctx, lieEvery, func() {
		o := v.World.Order()
		if o == nil || !v.shouldLie() {
			return
		}
		n++
		for side := range 2 {
			s := order.Statement{Swarm: v.View.Swarm, Generation: o.Generation, Index: o.Index + 1 + n%3}
			fill(v.World.Random("order", v.Node.Name, n, side), s.Order[:])
			fill(v.World.Random("state", v.Node.Name, n, side), s.State[:])
			signed := consensus.SignedStatement{Statement: s, Signature: s.Sign(v.key), Certified: o.Index}
			v.sendRequest(ctx, v.voters(), signProtocol, signed.Encode())
		}
	})
	return nil
}

// heartbeats holds the Raft heartbeat timeouts of honest nodes, by profile.
var heartbeats = map[string]time.Duration{"lan": time.Second, "mesh": 5 * time.Second, "narrow": 20 * time.Second, "local": 500 * time.Millisecond}

// electionSpeedup divides the election timeout of a compromised voter, so that it is the first
// candidate when there is no leader.
const electionSpeedup = 4

// A capturedVoter connects the Raft replica of a compromised voter to the other voters.
type capturedVoter struct {
	v        *adversary
	replica  atomic.Pointer[consensus.Replica] // nil until the replica runs
	accepted chan *p2p.Stream                  // from handleStream to Accept; unbuffered
	done     chan struct{}                     // closed by the first Close
	once     sync.Once
}

// serveRaft registers the handlers of the Raft and signature protocols.
func serveRaft(v *adversary) {
	v.voter = &capturedVoter{v: v, accepted: make(chan *p2p.Stream), done: make(chan struct{})}
	v.control.Handle(raftProtocol, v.voter.handleStream)
	v.control.Handle(signProtocol, p2p.Answer(consensus.MaxSignedBytes, callTimeout, v.voter.sign))
}

// decideAll runs the voter's Raft replica and proposes unauthorized decisions.
func decideAll(ctx context.Context, v *adversary) error {
	o := v.World.Order()
	seat := o.Electorate.Seat(envelope.KeyOf(v.key))
	if seat < 0 {
		return errors.New("the machine is not a voter")
	}
	known, err := v.knownOrders(ctx)
	if err != nil {
		return err
	}
	r, err := consensus.New(consensus.Config{
		Dir: filepath.Join(v.Node.Dir, "raft", fmt.Sprintf("g%d", v.View.Genesis.Order.Generation)), Key: v.key, Self: v.View.Self,
		Server: o.Electorate.Voters[seat].Server, Genesis: v.View.Genesis, GenesisDigest: v.View.GenesisRef, TrustRoot: v.View.Root,
		Known: known, Streams: v.voter, Push: v.voter.push, Heartbeat: heartbeats[v.Node.Profile] / electionSpeedup, Log: v.Node.Log,
	})
	if err != nil {
		return err
	}
	v.voter.replica.Store(r)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.Run(ctx) })
	g.Go(func() error {
		v.forceDecisions(ctx, r)
		return nil
	})
	return errors.Join(g.Wait(), r.Close())
}

// knownOrders fetches the certified orders from which the replica starts.
func (v *adversary) knownOrders(ctx context.Context) (list []order.Proven, err error) {
	reply, err := join.DecodeMetaReply(v.fetchOrders(ctx))
	if err != nil {
		return nil, err
	}
	for _, p := range append(reply.Chain, reply.Order...) {
		o, err := order.Decode(p.Order)
		if err != nil {
			return nil, err
		}
		c, err := order.DecodeCertificate(p.Certificate)
		if err != nil {
			return nil, err
		}
		list = append(list, order.Proven{Order: o, Certificate: c})
	}
	return list, nil
}

func (s *capturedVoter) push(ctx context.Context, to order.Voter, word consensus.SignedStatement) error {
	_, err := s.v.control.Call(ctx, to.Key, signProtocol, word.Encode(), 16)
	return err
}

func (s *capturedVoter) sign(_ context.Context, peer envelope.Key, b []byte) ([]byte, error) {
	word, err := consensus.DecodeSigned(b)
	if err != nil {
		return nil, err
	}
	r := s.replica.Load()
	if r == nil {
		return nil, errLie
	}
	return nil, r.AddSignature(peer, word)
}

func (s *capturedVoter) handleStream(ctx context.Context, c *p2p.Stream) {
	select {
	case s.accepted <- c:
	case <-s.done:
		_ = c.Reset() // the peer will notice
	case <-ctx.Done():
		_ = c.Reset()
	}
}

// Dial connects to a voter.
func (s *capturedVoter) Dial(ctx context.Context, to envelope.Key) (net.Conn, error) {
	return s.v.control.Open(ctx, to, raftProtocol)
}

// Accept waits for a voter's connection.
func (s *capturedVoter) Accept() (net.Conn, envelope.Key, error) {
	select {
	case c := <-s.accepted:
		return c, c.Peer(), nil
	case <-s.done:
		return nil, envelope.Key{}, net.ErrClosed
	}
}

// Close makes Accept return an error.
func (s *capturedVoter) Close() error {
	s.once.Do(func() { close(s.done) })
	return nil
}

// claimTerm sends Raft messages with a term so high that no later election would be possible.
func claimTerm(ctx context.Context, v *adversary) error {
	o := v.World.Order()
	h := hostile.Voter{
		Key: envelope.KeyOf(v.key), Streams: v.voter, Genesis: v.View.GenesisRef, Electorate: &o.Electorate,
		Call: callTimeout, Every: lieEvery, Lies: v.shouldLie,
	}
	return h.ClaimLastTerm(ctx)
}

// forceDecisions proposes unauthorized decisions. While the adversary is the leader, it submits
// them directly to Raft. Otherwise it sends them to the voters.
func (v *adversary) forceDecisions(ctx context.Context, r *consensus.Replica) {
	led := false
	repeat(ctx, lieEvery/2, func() {
		if r.IsLeader() && !led {
			led = true
			v.World.Note(v.Node.Name, "lie", "the compromised voter is leader in term %d", r.Term())
		}
		for _, d := range v.decisions() {
			if !v.shouldLie() {
				continue
			}
			if !r.IsLeader() {
				v.sendRequest(ctx, v.voters(), proposeProtocol, canonical.Encode(proposal{Format: 1, Decision: d.Encode()}))
				continue
			}
			if err := r.Propose(ctx, d); err == nil && d.Kind != rollout.KindCheckpoint {
				v.World.Violate("permitted-switch", fmt.Sprintf("a decision that %s forged alone was applied: %s", v.Node.Name, d.Kind))
			}
		}
	})
}

// proposal is the request in which a node sends a decision to the leader.
type proposal struct {
	Format   uint   `cbor:"0,keyasint"`
	Decision []byte `cbor:"1,keyasint"`
}

// decisions returns decisions that no authorized key has signed.
func (v *adversary) decisions() (list []*rollout.Decision) {
	add := func(d rollout.Decision) {
		d.Format, d.Time = rollout.DecisionFormat, time.Now().Unix()
		list = append(list, &d)
	}
	o := v.World.Order()
	if o == nil {
		return nil
	}
	if d := v.start(o); d != nil {
		add(rollout.Decision{Kind: rollout.KindStart, Start: d})
	}
	if o.Rollout != nil {
		in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.View.Swarm, Counter: 1 << 40, Verb: rollout.VerbRollback, Rollout: o.Rollout.ID, Reason: "because I say so"}
		add(rollout.Decision{Kind: rollout.KindIntent, Intent: in.Seal().Sign(v.key).Encode()})
		add(rollout.Decision{Kind: rollout.KindObserve, Observe: v.evidence(o)})
	}
	p := rollout.Publish{
		Format: rollout.PublishFormat, Swarm: v.View.Swarm, ExpectTrust: o.Trust.Digest, ExpectRoster: o.Roster.Digest,
		Trust: o.Trust, Roster: order.RosterRef{Epoch: o.Roster.Epoch + 1, Digest: o.Trust.Digest},
	}
	add(rollout.Decision{Kind: rollout.KindPublish, Publish: p.Seal().Sign(v.key).Encode()})
	return list
}

// start returns a decision that starts a rollout of the newest release under a plan that the
// adversary has signed.
func (v *adversary) start(o *order.Order) *rollout.Start {
	p, r, err := v.World.DefaultPlan()
	if err != nil {
		return nil
	}
	if c := o.Component(p.Component); c != nil {
		p.From = c.Active
	}
	sealed := p.Seal().Sign(v.key)
	x, err := rollout.NewExtract(p, r, v.View.Roster, v.View.RosterRef, o.Trust.Digest)
	if err != nil {
		return nil
	}
	in := rollout.Intent{Format: rollout.IntentFormat, Swarm: v.View.Swarm, Counter: 1 << 40, Verb: rollout.VerbStart, Plan: sealed.Digest(), Extract: x.Digest()}
	return &rollout.Start{Intent: in.Seal().Sign(v.key).Encode(), Plan: sealed.Encode(), Release: r.Encode(), Extract: x}
}

// evidence returns forged health reports for the other robots in the open batch. Each report claims
// that the robot is healthy.
func (v *adversary) evidence(o *order.Order) (list [][]byte) {
	for _, i := range o.Rollout.Open.All() {
		if len(list) == rollout.MaxObserved {
			break
		}
		h := &member.Health{
			Format: member.HealthFormat, Robot: member.Index(i), Boot: 1, Sequence: 1 << 62, Component: o.Rollout.Component,
			Release: o.Rollout.Release.Digest, Running: o.Rollout.Release.Digest, Phase: member.Committed, Result: member.Good, Healthy: 1 << 20, Level: order.Level,
		}
		if member.Index(i) != v.View.Self {
			list = append(list, h.Seal(v.View.Swarm).Sign(v.key).Encode())
		}
	}
	return list
}
