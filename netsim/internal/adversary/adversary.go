// Package adversary implements the misbehaving members of a simulated swarm, for the scenario fault
// "lie". An adversary replaces the node of a machine on the in-memory network, uses that node's
// keys, and sends invalid data, reports, signatures or proposals. The invariant checker verifies
// that the honest nodes are unaffected.
package adversary

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/netsim/fabric"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// The protocol IDs of a node's control host.
const (
	raftProtocol    = "/starling/raft/1"
	signProtocol    = "/starling/sign/1"
	reportProtocol  = "/starling/report/1"
	proposeProtocol = "/starling/propose/1"
)

// World is an adversary's access to the simulation. It exposes more than a real member knows, so
// that tests cover the worst case.
type World interface {
	// Order returns the newest order that any node has verified, or nil.
	Order() *order.Order
	// Peers returns all machines.
	Peers() []Peer
	// Peer returns the machine of the roster member with the given key.
	Peer(envelope.Key) (Peer, bool)
	// Payloads returns the real state of the payloads of a robot.
	Payloads(robot string) []Payload
	// Image opens the bundle that contains a manifest. The caller closes the bundle.
	Image(manifest.Digest) (*bundle.Bundle, *manifest.Manifest, error)
	// DefaultPlan returns the newest release and an unsigned plan for it.
	DefaultPlan() (*rollout.Plan, *manifest.Release, error)
	// Random returns a seed that depends only on the run's seed and the purpose.
	Random(purpose ...any) [32]byte
	// Note adds an entry to the event log of the run.
	Note(machine, kind, format string, args ...any)
	// Violate records that the swarm has accepted something that it should have rejected.
	Violate(invariant, detail string)
}

// A Peer is a machine and its current addresses.
type Peer struct {
	Name                  string
	Key                   envelope.Key // zero unless its node is running and has joined
	Gossip, Bulk, Control string
}

// A Payload is the real state of one component on a robot.
type Payload struct {
	Component string
	Committed manifest.Ref
	First     manifest.Digest // the first release that it ran
}

// Config describes a compromised machine.
type Config struct {
	World World
	Host  *fabric.Host // started, with no node on it
	Node  node.Config  // of the replaced node
	View  *node.View   // the last view of the replaced node
	Lie   *scenario.Lie
	Seed  [32]byte // decides which messages are lies
}

// An adversary runs in place of the node of a compromised machine.
type adversary struct {
	Config
	key     ed25519.PrivateKey
	keys    [][]byte // gossip keys
	bulk    *p2p.Host
	control *p2p.Host
	gossip  *gossip.Membership // nil if the behaviour runs its own gossip
	voter   *capturedVoter     // nil unless the behaviour takes part in Raft

	mu        sync.Mutex
	rng       *rand.Rand // guarded by mu, like all below
	lieCount  int
	oldOrders []byte // the metadata reply that answerStale replays; nil until it is fetched
}

// Run misbehaves as cfg.Lie describes until ctx ends. It returns the number of times that it
// misbehaved.
func Run(ctx context.Context, cfg Config) (lies int, err error) {
	v := &adversary{Config: cfg, rng: rand.New(rand.NewChaCha8(cfg.Seed))}
	err = v.run(ctx, misbehaviours[cfg.Lie.How])
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.lieCount, err
}

// A misbehaviour is one kind of attack.
type misbehaviour struct {
	// answers registers protocol handlers. It may be nil.
	answers func(v *adversary)
	// acts sends unsolicited messages until ctx ends. It may be nil.
	acts func(ctx context.Context, v *adversary) error
	// silent disables normal gossip, because acts uses the gossip port.
	silent bool
}

// misbehaviours maps Lie.How to its implementation. scenario.LieStranger has no entry, because
// Outsider implements it.
var misbehaviours = map[string]misbehaviour{
	scenario.LieCorrupt:     {answers: servePieces(corrupt)},
	scenario.LieStall:       {answers: servePieces(stall)},
	scenario.LieHave:        {answers: servePieces(refuse)},
	scenario.LieCertificate: {answers: answerStale, acts: announceFuture},
	scenario.LieHealth:      {acts: forgeHealth},
	scenario.LieMembership:  {acts: forgeMembership, silent: true},
	scenario.LieVoter:       {acts: signTwice},
	scenario.LieLeader:      {answers: serveRaft, acts: decideAll},
	scenario.LieTerm:        {answers: serveRaft, acts: claimTerm},
}

// run starts the hosts and the misbehaviour, and blocks until ctx ends.
func (v *adversary) run(ctx context.Context, l misbehaviour) error {
	if err := v.readKeys(); err != nil {
		return err
	}
	if err := v.listen(ctx, l.silent); err != nil {
		return err
	}
	if l.answers != nil {
		l.answers(v)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return v.bulk.Run(ctx) })
	g.Go(func() error { return v.control.Run(ctx) })
	if v.gossip != nil {
		g.Go(func() error { return v.gossip.Run(ctx) })
	}
	if l.acts != nil {
		g.Go(func() error { return l.acts(ctx, v) })
	}
	return g.Wait()
}

// readKeys reads the node key and the gossip keys from the state directory.
func (v *adversary) readKeys() error {
	data, err := os.ReadFile(filepath.Join(v.Node.Dir, "key"))
	if err != nil {
		return err
	}
	if v.key, _, err = trust.OpenKey(data, nil); err != nil {
		return err
	}
	var known struct {
		Keys [][]byte `json:"gossip_keys"`
	}
	if data, err = os.ReadFile(filepath.Join(v.Node.Dir, "membership")); err != nil {
		return err
	}
	if err := json.Unmarshal(data, &known); err != nil {
		return fmt.Errorf("gossip membership: %w", err)
	}
	v.keys = known.Keys
	return nil
}

// listen opens the ports of the replaced node.
func (v *adversary) listen(ctx context.Context, silent bool) (err error) {
	if v.bulk, err = v.p2p(ctx, v.Node.Bulk, func(p Peer) string { return p.Bulk }); err != nil {
		return err
	}
	if v.control, err = v.p2p(ctx, v.Node.Control, func(p Peer) string { return p.Control }); err != nil || silent {
		return err
	}
	v.gossip, err = v.joinGossip(ctx, v.View.Self)
	return err
}

// p2p starts a libp2p host on addr. The function given as port selects which of a peer's addresses
// this host dials.
func (v *adversary) p2p(ctx context.Context, addr string, port func(Peer) string) (*p2p.Host, error) {
	l, err := v.Host.Listen(ctx, addr)
	if err != nil {
		return nil, err
	}
	resolve := func(k envelope.Key) []string {
		if p, ok := v.World.Peer(k); ok {
			return []string{port(p)}
		}
		return nil
	}
	return p2p.New(p2p.Config{
		Key: v.key, Listener: l, Dial: v.Host.Dial, Log: v.Node.Log,
		Resolve: resolve, Known: func(k envelope.Key) bool { return resolve(k) != nil },
	})
}

// fill fills b with pseudorandom bytes.
func fill(seed [32]byte, b []byte) {
	_, _ = rand.NewChaCha8(seed).Read(b) // never fails
}

// shouldLie randomly decides whether the next message is a lie, and counts the lies.
func (v *adversary) shouldLie() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.rng.Float64() >= v.Lie.Rate.Float() {
		return false
	}
	v.lieCount++
	return true
}

// repeat calls f at once and then periodically until ctx ends.
func repeat(ctx context.Context, every time.Duration, f func()) {
	for {
		f()
		if !async.Sleep(ctx, every) {
			return
		}
	}
}

// voters returns the keys of the other voters in the newest order.
func (v *adversary) voters() (keys []envelope.Key) {
	o := v.World.Order()
	if o == nil {
		return nil
	}
	for _, s := range o.Electorate.Voters {
		if s.Key != envelope.KeyOf(v.key) {
			keys = append(keys, s.Key)
		}
	}
	return keys
}
