// Package admin administers the membership of a swarm: invites, admission, labels, revocation,
// replacement, bootstrap, restore and key rotation. Most of it needs an operator's node, where one
// goroutine signs all rosters.
package admin

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/statecopy"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// Config holds the dependencies of a Service.
type Config struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Syncer    *metadata.Syncer
	Voter     *voter.Voter
	StateCopy *statecopy.Copy
	Documents *documents.Fetcher
	History   *history.Log
	// NodeByID returns the status of a member.
	NodeByID func(member.ID) (*model.NodeView, error)
	// Reports returns the newest health reports of all robots.
	Reports func() []member.Report
	// InviteAddresses returns the default addresses of an invite.
	InviteAddresses func(*verified.View) []string
	// Disconnect ends the image transfers with a revoked member.
	Disconnect func(envelope.Key)
	Log        *slog.Logger
}

// A Service administers a swarm. Most of its methods return ErrNotOperator unless they run on an
// operator's node.
type Service struct {
	Config
	Proposer *voter.Proposer
	Book     *join.Book // the invites; set by Open

	key       atomic.Pointer[ed25519.PrivateKey]
	publisher *publisher
	founding  *founding
	merger    merger
	joins     chan joinJob  // from handleJoin to serve
	jobs      chan job      // from Do to serve
	responses chan struct{} // a candidate for the first voters has responded; capacity 1
}

// A job is a function to run in the serve goroutine. Only that goroutine signs rosters and writes
// to Book.
type job struct {
	do   func(ctx context.Context, v *verified.View) error
	done chan error // capacity 1
}

// New returns a Service without an operator's key.
func New(cfg Config) *Service {
	ad := &Service{
		Config: cfg, founding: newFounding(cfg.Cluster.Timing.FounderUp),
		joins: make(chan joinJob), jobs: make(chan job), responses: make(chan struct{}, 1),
	}
	ad.merger.ad = ad
	ad.Proposer = &voter.Proposer{Cluster: cfg.Cluster, RPC: cfg.RPC, Voter: cfg.Voter}
	ad.publisher = &publisher{Cluster: cfg.Cluster, Proposer: ad.Proposer, Log: cfg.Log, key: ad.Signer}
	ad.Proposer.DeliverCarry = ad.carrier().propose
	ad.Proposer.Unpublished = func(v *verified.View, x *rollout.Extract) bool {
		return cfg.Cluster.OperatorNode && ad.publisher.dependsOnUnpublished(v, x)
	}
	return ad
}

// Open prepares the Service of an operator's node.
func (ad *Service) Open(key ed25519.PrivateKey) (err error) {
	ad.key.Store(&key)
	ad.Book, err = OpenBook(ad.Cluster.Dir)
	return err
}

// OpenBook opens the invites in an operator's state directory.
func OpenBook(dir statedir.Dir) (*join.Book, error) { return join.OpenBook(dir.Path("invites")) }

// Protocols lists the protocols that the Service serves.
func (ad *Service) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: join.Protocol, Bulk: true, Urgent: true, MaxRequest: join.MaxRequestBytes, Handler: ad.handleJoin},
		{Name: RenameProtocol, MaxRequest: MaxNameBytes, Handler: ad.handleRename},
		ApplyMethod.Serve(ad.handleApplication),
	}
}

// Run serves join requests and operator commands, publishes signed documents, and finishes a
// restore. These tasks run in separate goroutines, because publishing blocks while there is no
// quorum, and requests must still be served during that time.
func (ad *Service) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return ad.serve(ctx) })
	g.Go(func() error { return ad.publisher.run(ctx) })
	g.Go(func() error { return ad.finishRestore(ctx) })
	g.Go(func() error { return (&turnTaker{ad: ad}).run(ctx) })
	return g.Wait()
}

// serve admits robots and runs the functions that are passed to Do. On the node that founded the
// swarm, it also bootstraps the first generation once enough robots are online. All rosters are
// signed in this goroutine, one at a time.
func (ad *Service) serve(ctx context.Context) error {
	retry := time.NewTimer(0)
	defer retry.Stop()
	var probes sync.WaitGroup
	defer probes.Wait()
	for {
		v, tick := ad.Cluster.View(), false
		ad.merger.run(ctx)
		select {
		case <-ctx.Done():
			return nil
		case j := <-ad.joins:
			ad.merger.run(ctx)
			r, err := ad.admit(ctx, ad.Cluster.View(), j) // v may be outdated by now
			if err != nil {
				ad.Log.Error("cannot admit a robot", "err", err)
				continue // send no response; the robot retries
			}
			if r.Refusal == join.None {
				ad.founding.seen(time.Now(), r.Index, false)
			}
			j.done <- r
		case a := <-ad.jobs:
			ad.merger.run(ctx)
			a.done <- a.do(ctx, ad.Cluster.View())
		case <-v.Superseded:
		case <-ad.responses:
		case <-retry.C:
			retry.Reset(ad.Cluster.Timing.Retry)
			tick = true
		}
		if v = ad.Cluster.View(); !BootstrapsAutomatically(v) || ctx.Err() != nil {
			continue
		}
		now, members := time.Now(), ad.Cluster.Members()
		ad.founding.observe(now, members)
		voters, probe := chooseFounders(ad.founding.candidates(now, v, members))
		reason := "enough robots have joined"
		if policy.Of(v.Roster).FixedVoters { // see node.FoundForDevelopment
			voters, probe, reason = []order.Voter{{Member: v.Self, Key: ad.Cluster.Key(), Server: string(v.ID)}}, nil, "the operator has chosen the voters"
		}
		if tick {
			for _, seat := range probe {
				probes.Go(func() { ad.probeFounder(ctx, seat) })
			}
		}
		if voters == nil {
			continue
		}
		if err := ad.writeFirstGenesis(ctx, v, voters, reason); err != nil && ctx.Err() == nil {
			ad.Log.Warn("cannot bootstrap the swarm yet; retrying", "err", err)
		}
	}
}

// Do calls the given function in the serve goroutine, passes it the newest view, and returns the
// function's error.
func (ad *Service) Do(ctx context.Context, do func(ctx context.Context, v *verified.View) error) error {
	if !ad.Cluster.OperatorNode {
		return nodeerr.ErrNotOperator
	}
	if !ad.Cluster.IsReady() {
		return nodeerr.ErrNotReady
	}
	if v := ad.Cluster.View(); !ad.KeyIsValid(v) && len(v.Roster.Members) > 1 { // an owner may have authorized it while this node was offline
		ad.Syncer.CatchUp(ctx)
	}
	if !ad.KeyIsValid(ad.Cluster.View()) {
		return cause.Errorf(cause.Cause{Code: cause.OperatorKeyInvalid}, "%w: %s; for details, run: starling key ls", nodeerr.ErrRequest, legacy.OperatorKeyInvalidText)
	}
	a := job{do, make(chan error, 1)}
	select {
	case ad.jobs <- a:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-a.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// SetOperatorKey replaces the signing key of an operator's node. The key must be a valid operator
// key of the swarm.
func (ad *Service) SetOperatorKey(key ed25519.PrivateKey) error {
	switch {
	case !ad.Cluster.OperatorNode:
		return nodeerr.ErrNotOperator
	case !ad.Cluster.IsReady():
		return nodeerr.ErrNotReady
	case len(key) != ed25519.PrivateKeySize || !slices.Contains(ad.Cluster.View().Roles().Roster.Keys, envelope.KeyOf(key)):
		return fmt.Errorf("%w: the key is not an operator key of this swarm", nodeerr.ErrRequest)
	}
	ad.key.Store(&key)
	ad.History.NotifyChange()
	return nil
}

// Signer returns the operator's signing key.
func (ad *Service) Signer() ed25519.PrivateKey { return *ad.key.Load() }

// KeyIsValid reports whether the swarm accepts rosters signed with the operator's key.
func (ad *Service) KeyIsValid(v *verified.View) bool {
	return slices.Contains(v.Roles().Roster.Keys, envelope.KeyOf(ad.Signer()))
}
