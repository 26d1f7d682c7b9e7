// Package node is Starling's runtime on one machine. A node joins a swarm, follows the swarm's
// decisions, downloads releases from other members, installs them through the robot's Installer,
// and reports their health. A node that is a voter also takes part in making the decisions.
//
//	n, err := node.New(node.Config{Dir: dir, Invite: invite, Components: components})
//	if err != nil { … }
//	defer n.Close()
//	err = n.Run(ctx) // blocks; returns nil when ctx ends
//
// A robot's own program should start with the smaller packages node/robot and node/robot/embedded.
// Package node/model documents the fields of requests and results.
//
// The documentation uses these terms:
//
//   - The roster is the signed list of the swarm's members.
//   - The trust metadata is the TUF metadata that lists the valid keys and releases.
//   - An order is the state that the voters have decided and signed.
//   - A generation is the period from one bootstrap of the swarm to the next. The genesis is
//     the signed document that starts it.
//   - A slot holds one installed image of a component.
//   - A trial is the time from the start of a new release until it is committed or rolled back.
//
// This package only creates the services in node/internal, connects them and runs them.
// ARCHITECTURE.md describes them.
package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/consensus/window"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/health/status"
	"github.com/starling-swarm/starling/node/internal/images/maintenance"
	"github.com/starling-swarm/starling/node/internal/images/mirror"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/inspect/checkup"
	"github.com/starling-swarm/starling/node/internal/inspect/diagnostics"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/machine/netif"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/enrol"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/relay"
	"github.com/starling-swarm/starling/node/internal/peers/releases"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/receipts"
	"github.com/starling-swarm/starling/node/internal/robot/additions"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/robot/remote"
	"github.com/starling-swarm/starling/node/internal/robot/robotconfig"
	"github.com/starling-swarm/starling/node/internal/robot/targets"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/voting/statecopy"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
)

// A Node is one member of a swarm. New creates it, Run runs it once, and Close releases it.
type Node struct {
	cfg Config

	// The services. Each depends only on those above it; see assemble.
	cluster   *cluster.State
	history   *history.Log
	rpc       *rpc.Client
	discovery *discovery.Service
	link      *discovery.MeteredMonitor
	relay     *relay.Service
	peers     *releases.Tracker
	documents *documents.Fetcher
	syncer    *metadata.Syncer
	freezes   *metadata.Freezes
	branches  *metadata.Branches
	rollbacks *metadata.SignedRollbacks
	programs  *programs.Set
	settings  *robotconfig.Service
	reviewer  *robotconfig.Reviewer
	images    *maintenance.Images
	transfer  *transfer.Service
	mirror    *mirror.Mirror
	departure *mirror.Checker
	stateCopy *statecopy.Copy
	voter     *voter.Voter
	reports   *reports.Service
	archive   *reports.Archive
	sharer    *reports.Sharer
	admin     *admin.Service
	packer    *maintenance.Packer
	reserve   *maintenance.Reserve
	joiner    *enrol.Joiner
	metrics   *diagnostics.Metrics
	inspector *diagnostics.Inspector
	packages  *diagnostics.Packages
	checker   *checkup.Checker
	rollouts  *diagnostics.Rollouts
	records   *diagnostics.Records
	receipts  *receipts.Exchange
	host      *targets.Host
	retrier   *targets.Retrier
	additions *additions.Service
	auditor   *remote.Auditor
	commands  *remote.Server
	commander *remote.Client

	lock       *flock.Flock // locks the state directory
	leaderless status.LeaderlessTimer
	left       atomic.Bool // Leave has been called
	lastView   atomic.Pointer[View]
	close      func() error // runs once
}

// New checks cfg, locks the state directory and opens the ports. It starts no goroutine unless
// Config.AtOnce is set. Errors wrap ErrConfig, ErrLocked, ErrPortTaken or ErrDamaged, or come from the
// file system.
func New(cfg Config) (*Node, error) {
	if cfg.Dir == "" {
		return nil, fmt.Errorf("%w: Dir is empty: set it to the node's state directory", ErrConfig)
	}
	t, err := cluster.TimingOf(cfg.Profile)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err := transfer.CheckConditions(cfg.OnlyWhen); err != nil {
		return nil, err
	}
	if err := netif.CheckHosts(cfg.Addresses); err != nil {
		return nil, fmt.Errorf("%w: Addresses: %w", ErrConfig, err)
	}
	if cfg.Window != "" {
		if _, err := window.Parse(cfg.Window, time.Now()); err != nil {
			return nil, fmt.Errorf("%w: Window %w", ErrConfig, err)
		}
	}
	n := assemble(cfg, t)
	if err := n.open(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// A loop runs until its context ends.
type loop = func(context.Context) error

// Run joins the swarm if necessary, and takes part in the swarm until ctx ends. If Run stops
// because ctx has ended, it returns nil. Otherwise it returns the first error. It must be called
// only once.
func (n *Node) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	start := func(loops ...loop) {
		for _, l := range loops {
			g.Go(func() error { return l(ctx) })
		}
	}
	n.programs.Start() // first, because programs must run and roll back without a swarm
	start(n.programs.Run, n.metrics.Run, n.metrics.SavePeriodically, n.rpc.Bulk.Run, n.rpc.Control.Run,
		func(ctx context.Context) error { return n.joinAndStart(ctx, start) })
	err := g.Wait()
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// joinAndStart joins the swarm, and starts each remaining loop as soon as its inputs exist.
func (n *Node) joinAndStart(ctx context.Context, start func(...loop)) error {
	c, log := n.cluster, n.cfg.Log
	if c.Membership.Swarm == "" {
		if err := n.joiner.Join(ctx); err != nil {
			return err
		}
	}
	k, err := verified.Open(c.Dir, c.Membership, c.Key(), log)
	if err != nil {
		return err
	}
	if c.OperatorNode {
		k.OnSuperseded = func(as member.ID, what string) {
			n.history.Record(Event{Kind: "not-published", Member: string(as), Text: what})
		}
		k.OnDiscarded = func(d verified.Discarded) {
			n.history.Record(Event{Kind: "discarded", Text: status.DescribeDiscarded(d)})
		}
	}
	k.SetPullInterval(c.Timing.Pull)
	c.Keeper = k
	stored := k.View()
	n.stateCopy.Load()
	n.transfer.ApplyLimits()
	start(k.Run)

	// The components must know of a freeze that arrived while the node was down.
	n.freezes.SyncWithService(ctx)
	if _, real := n.cfg.Network.(OSNetwork); real { // the freeze service uses no other network
		start(n.freezes.WatchService)
	}
	for _, p := range n.cfg.Components {
		if p.Hooks.Dir != "" {
			start(func(ctx context.Context) error { return n.freezes.RunHooks(ctx, p.Name, p.Hooks) })
		}
	}
	log.Info("member of the swarm", "swarm", c.Membership.Swarm, "member", c.Membership.ID, "platform", policy.Platform())
	c.MarkLoaded()

	start(n.reserve.Run)
	if err := n.images.Cache.Resume(ctx); err != nil {
		return err
	}
	start(n.images.CollectPeriodically)
	maintenance.Sweep(c.Dir, log)
	if err := n.joiner.FirstPull(ctx); err != nil {
		return err
	}
	n.link.Check()
	if err := n.discovery.StartGossip(ctx, n.reports.GossipMeta, n.syncer.AdmitGossip); err != nil {
		return err
	}
	n.archive.Load(c.View())
	c.MarkReady()

	blocks := &statecopy.BlockCheck{Copy: n.stateCopy, Running: n.programs.Running}
	start(
		n.records.Recorder.Run, c.Gossip.Run, n.joiner.MeetFounder,
		n.discovery.TrackMembers, n.discovery.WatchInterfaces, n.discovery.AnnounceAddress, n.discovery.AdvertiseNearby, n.discovery.SeekVoters,
		n.joiner.KeepName, n.relay.CheckReachability, n.relay.KeepSessions, n.link.Run,
		n.syncer.AnnounceViews, n.syncer.PullAnnounced, n.syncer.PullPeriodically, n.syncer.PullWhileAlone, n.syncer.PushOrders,
		n.documents.PrefetchManifests, n.documents.FetchForVoter,
		func(ctx context.Context) error { return n.history.NotifyViews(ctx, k) },
		n.voter.Run, n.stateCopy.Run, blocks.Run, n.reports.Send, n.reports.Forward, n.reports.Causes.Run, n.archive.Run, n.documents.FetchWanted, n.reports.Advertise,
		func(ctx context.Context) error {
			return n.history.RecordOrders(ctx, k, stored, n.transfer.Plans.Plan, n.transfer.ApplyLimits)
		},
		func(ctx context.Context) error { return n.rollouts.TrackConcurrent(ctx, n.history.NotifyChange) },
		n.discovery.Paths.Run, n.discovery.WatchClones, n.freezes.Forward, n.commands.Run, n.mirror.Run,
		n.rollbacks.Spread, n.branches.Spread, n.sharer.Run, n.voter.RecordSignedRollbacks, n.admin.DeliverCarry, n.additions.Run,
	)
	if c.OperatorNode {
		start(n.admin.Run, n.packer.Run)
	}
	if me := c.View().Me(); c.OperatorNode || me != nil && me.Role == member.Base {
		start(n.reviewer.Run)
	}
	return nil
}

// Close releases what New has opened. It may be called at any time, and more than once.
func (n *Node) Close() error { return n.close() }

// Ready returns a channel that is closed when the node has joined its swarm and is taking part in
// it.
func (n *Node) Ready() <-chan struct{} { return n.cluster.Ready() }

// Ping is a liveness check for a watchdog. It checks the metadata keeper, each component, gossip,
// consensus if this node is a voter, and the image store with its disk. It returns nil if all of
// them respond. If ctx ends first, the error names the part that did not respond. A node that has
// not joined yet is always considered healthy.
func (n *Node) Ping(ctx context.Context) error {
	if !n.cluster.IsReady() {
		return nil
	}
	for _, part := range []struct {
		name string
		ping func(context.Context) error
	}{
		{"keeper", func(ctx context.Context) error {
			return n.cluster.Keeper.Offer(ctx, &join.MetaReply{Format: join.MetaFormat})
		}},
		{"components", n.programs.Ping},
		{"gossip", n.cluster.Gossip.Ping},
		{"consensus", n.voter.Ping},
		{"store", n.images.Ping},
	} {
		if err := part.ping(ctx); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return nil
}

// Resign is the first step of Leave. If the node is a voter, an online member takes its seat, so
// that the swarm keeps its quorum. Resign waits for at most 10 s on the profile "lan", 30 s on "mesh"
// and 60 s on "narrow", and logs a failure.
// Call it before Leave only to give the two steps separate deadlines. Further calls do nothing.
func (n *Node) Resign(ctx context.Context) {
	if n.cluster.Leaving.Swap(true) {
		return
	}
	for _, r := range n.programs.All() { // first, because the programs may be exiting already
		r.Shutdown()
	}
	if !n.cluster.IsReady() {
		return
	}
	n.reports.SendNow()
	if err := n.voter.Resign(ctx); err != nil {
		n.cfg.Log.Info("shutting down as a voter", "reason", err)
	}
}

// Leave announces a planned shutdown, so that the swarm counts neither the node's absence nor the
// exit of its programs as a failure. It hands over the node's seat (see Resign), transfers the
// leadership if this node is still the leader, notifies the voters, and then notifies all members.
//
// Call Leave before cancelling Run; it does not stop Run itself. It returns ctx's error if ctx ends
// first. Further calls do nothing.
func (n *Node) Leave(ctx context.Context) error {
	if n.left.Swap(true) {
		return nil
	}
	if n.Resign(ctx); !n.cluster.IsReady() {
		return nil
	}
	share, cancel := context.WithTimeout(ctx, n.cluster.Timing.Call/4) // the remaining time is for gossip
	defer cancel()
	if r := n.voter.Replica(); r != nil {
		if err := r.HandOver(share); err != nil {
			n.cfg.Log.Debug("cannot transfer leadership", "err", err)
		}
	}
	if len(n.programs.Components()) > 0 {
		select {
		case <-n.reports.Done():
		case <-share.Done(): // a voter is unreachable; the others have the report
		}
	}
	return n.cluster.Gossip.Leave(ctx)
}
