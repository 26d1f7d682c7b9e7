// Package node is Starling's runtime on one machine: it joins a swarm, keeps up
// with what the swarm decides, fetches releases from other members, installs them
// through the robot's Installer, and reports how they fare. If it is a voter it
// takes part in the deciding.
//
//	n, err := node.New(node.Config{Dir: dir, Invite: invite, Components: components})
//	if err != nil { … }
//	defer n.Close()
//	err = n.Run(ctx) // blocks; nil when ctx ends it
//
// The package is where the others meet: gossip says who is there, consensus what
// is decided, artifacts brings the bytes, update says what this robot does next,
// install does it. None of them knows the others.
package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/component"
	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/measure"
	"github.com/starling-swarm/starling/node/internal/recorder"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/series"
	"github.com/starling-swarm/starling/node/internal/spool"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/verified"
	"github.com/starling-swarm/starling/node/join"
)

// Config is what a Node is made of.
type Config struct {
	// Dir holds all state; DESIGN.md lists its files. One node at a time runs in it.
	Dir string
	// Name is what the robot wishes to be called when it joins; empty is "robot". Named
	// says that somebody chose it: then it counts afterwards, too, and if the roster calls
	// the robot otherwise an operator's node is asked to change that.
	Name  string
	Named bool
	// FormerName is another reading of Name, or empty. A member with that name is not renamed.
	FormerName string
	// Invite lets the node join if Dir belongs to no swarm yet.
	Invite *join.Invite
	// Network is the way to other machines; nil is the operating system's.
	Network Network
	// Gossip, Bulk and Control are the addresses to listen at, "host:port". Port 0
	// picks a free one at the first start and keeps it.
	Gossip, Bulk, Control string
	// AnyPort has the node listen at another port where one of these is taken, until its
	// next start, and Status say so: a robot's program must run, whoever has its port.
	AnyPort bool
	// Advertise is the IP address that others reach this machine at; empty is found out,
	// and found out anew whenever the machine's addresses change.
	Advertise string
	// Warnings come first in Status: what a person should know of how this Config was made.
	Warnings []Warning
	// Amend adds to each Status what runs beside the node; it must not block. Nil adds nothing.
	Amend func(*Status)
	// Profile is "lan" (the default), "mesh", "narrow" or "local"; the same in a whole swarm.
	Profile string
	// Components are the parts of the robot's software; none for a machine that
	// runs no payload.
	Components []Component
	// UploadBytesPerSec and DownloadBytesPerSec limit bulk transfers; 0 is no limit.
	// PeerBytesPerSec limits what is sent to any one member.
	UploadBytesPerSec, DownloadBytesPerSec, PeerBytesPerSec int64
	// ControlBytesPerSec limits what is sent beside images and documents: reports,
	// certificates and whatever else members ask of each other wait for their turn. Gossip,
	// Raft, answers and the stop are counted and never wait. Zero is no limit.
	ControlBytesPerSec int64
	// Interfaces are the network interfaces by which image bytes may leave and enter;
	// none is all. What else the node says uses any.
	Interfaces []string
	// CongestionControl selects the TCP congestion control for connections to other members.
	// Empty or "auto" is BBR, "system" is the host's default, and any other value is the name of a
	// Linux algorithm, such as "cubic". If the kernel refuses the algorithm, connections use the
	// host's default, and Status reports the reason.
	CongestionControl string
	// OnlyWhen must all hold for images to be fetched. While one does not, the robot
	// still serves others, at a tenth of its upload rate.
	OnlyWhen []Condition
	// ReserveBytes of disk space are never used for images.
	ReserveBytes int64
	// StoreHigh and StoreLow are the watermarks of images beside the slots: above the
	// one, those that nobody needs are removed, the oldest first, until below the other.
	// A zero StoreHigh never removes any.
	StoreHigh, StoreLow Watermark
	// Measure says what the machine measures of itself, and its sources and thresholds.
	Measure Measure
	// NoReserve does without the file of 1 MiB in Dir that holds space for what must be
	// written on a full disk.
	NoReserve bool
	// AtOnce has New start what the components have committed, and only then open anything
	// else: a robot's program waits for nothing, and runs whatever comes of the rest. Else Run
	// starts it. New then starts goroutines, which Close ends.
	AtOnce bool
	// OperatorKey, on an operator's node, signs rosters, genesis and publishing.
	OperatorKey ed25519.PrivateKey
	// FailPoint is called at named steps of an update, so that a test can end the
	// process there; nil is never. A step is a phase ("app/armed"), when the record
	// of it is on disk and nothing else has begun, or "app/activated", when a slot
	// runs and the record does not know yet.
	FailPoint func(step string)
	// Log takes what happens; nil discards.
	Log *slog.Logger
}

// A Node is one member of a swarm. New makes it, Run runs it once, Close frees it.
type Node struct {
	cfg    Config
	dir    statedir.Dir
	time   timing
	log    *slog.Logger
	events *events
	began  time.Time // when New made it: what is only counted in memory counts from here

	lock          *flock.Flock
	reserve       *durable.Reserve // nil if there is none
	priv          ed25519.PrivateKey
	packets       net.PacketConn
	streams       net.Listener
	bulk, control *p2p.Host
	exchange      *artifacts.Exchange
	conditions    *conditions
	planLimits    planLimits
	works         works
	interfaces    *interfaceFilter
	gossiped      atomic.Uint64 // bytes of gossip that look has seen
	docs          verified.Documents
	packer        join.Packer // of documents on the way
	addressBook   *addressBook
	absences      absences
	refusers      refusers
	components    []*component.Runner
	agent         *component.Runner // nil unless this process updates itself
	programs      programs
	board         measure.Board
	operator      *operator // nil on robots
	health        *reports.Table
	series        *series.Store

	called atomic.Pointer[member.ID] // what member says that we are called; nil before it is known
	kept   chan struct{}             // closed when keeper is there, for the components

	// Set by Run in this order, before anything that uses them is started.
	member statedir.Membership
	keeper *verified.Keeper
	gossip *gossip.Membership
	voter  *voter
	audit  *recorder.Recorder
	host   atomic.Pointer[string] // the address others reach us at; see address.go

	failures    chan []byte   // failing reports to pass on; of depth 64, a full one drops
	newcomer    chan struct{} // of depth 1: gossip has named a member beyond the roster
	telling     chan struct{} // of depth 1: report now
	switched    chan struct{} // of depth 1: a component runs another release
	relay       *reports.Relay
	listener    atomic.Uint32     // which voter this robot tells how it is, in a large swarm
	largeFrom   int               // members of a swarm that is one
	older       uint              // a test has this node read no more than this level; 0 is order.Level
	unasked     uint              // a test has the operator asked for every level above this one; 0 is unaskedLevel
	nearer      chan struct{}     // of depth 1: whether others reach this node elsewhere is to be looked at
	wants       chan wanted       // documents to gather; of depth 64, a full one drops
	hints       chan manifestHint // manifests to prefetch; of depth 1, a full one drops
	catchups    catchups
	faults      faults
	answering   answerSlots
	coming      comingDocuments
	measuring   answerSlots // of room
	accused     accused
	spools      spool.Shelf
	voterLock   voterLock
	sequence    atomic.Uint64 // of the last health report
	leaderless  leaderless
	displaced   []string      // configured addresses that were taken; written by listen only
	newerReport atomic.Uint64 // what the next must be above; see answerSaid
	refusals    atomic.Uint32 // how often a voter did not let this robot catch up
	leaving     atomic.Bool
	waits       atomic.Pointer[string] // why Run does not take part yet; nil is not known
	inLine      atomic.Bool            // the operator's node has let this one in, and the swarm does not know yet
	inUse       hoursInUse             // written by report only
	goodbye     chan struct{}          // closed when report has said that this node leaves, or ended
	releases    *verified.Releases
	cache       *images.Cache
	clones      clones
	lastView    atomic.Pointer[View] // what View returned last
	lastPhase   atomic.Pointer[Event]

	ready  chan struct{} // closed when the node has joined and takes part
	wake   *broadcast    // something that people look at has changed
	closed sync.Once
	err    error // of Close
}

// New checks cfg, takes the directory for this process and opens the ports. It
// starts no goroutine, unless Config.AtOnce asks for some. Errors wrap ErrConfig, ErrLocked,
// ErrPortTaken or ErrDamaged, or are those of the file system.
func New(cfg Config) (*Node, error) {
	if cfg.Dir == "" {
		return nil, fmt.Errorf("%w: Dir is empty: say where the node keeps its state", ErrConfig)
	}
	t, err := timingOf(cfg.Profile)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	held, err := newConditions(cfg.OnlyWhen)
	if err != nil {
		return nil, err
	}
	n := newNode(cfg)
	n.time, n.conditions = t, held
	if err := n.open(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// newNode is a Node that has opened nothing.
func newNode(cfg Config) *Node {
	if cfg.Network == nil {
		cfg.Network = OSNetwork{}
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Name == "" {
		cfg.Name = "robot"
	}
	dir := statedir.Dir(cfg.Dir)
	docs := verified.DocumentsIn(dir.Path("docs"))
	n := &Node{
		cfg: cfg, dir: dir, docs: docs, releases: verified.ReleasesIn(docs), log: cfg.Log, began: time.Now(),
		ready: make(chan struct{}), kept: make(chan struct{}), goodbye: make(chan struct{}),
		events: newEvents(), wake: newBroadcast(), health: reports.NewTable(), interfaces: newInterfaceFilter(cfg.Interfaces),
		failures: make(chan []byte, 64), newcomer: make(chan struct{}, 1), telling: make(chan struct{}, 1), nearer: make(chan struct{}, 1), wants: make(chan wanted, 64),
		hints: make(chan manifestHint, 1), switched: make(chan struct{}, 1), relay: reports.NewRelay(), largeFrom: largeSwarm,
		catchups: catchups{at: map[member.Index]time.Time{}}, voterLock: voterLock{granted: map[lockHolder]lockGrant{}},
	}
	var err error
	if n.series, err = series.Open(dir.Path("metrics")); err != nil {
		n.log.Warn("metrics of the last run unreadable, starting without", "err", err)
	}
	n.openBoard()
	n.cache = images.New(dir.Path("images"), docs, cfg.ReserveBytes, n.want, cfg.Log)
	return n
}

// Key is the node's identity.
func (n *Node) key() envelope.Key { return envelope.KeyOf(n.priv) }

// Ready is closed when the node has joined its swarm and takes part.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// view is what the node has verified of its swarm; nil before it has joined.
func (n *Node) view() *verified.View {
	select {
	case <-n.ready:
		return n.keeper.View()
	default:
		return nil
	}
}

// Run joins the swarm if that is still to be done, and takes part until ctx ends.
// It returns nil if ctx ended it, else the first cause. It runs once.
func (n *Node) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	n.startPrograms() // first: what is installed runs, and goes back, without anybody
	g.Go(func() error { return n.programs.run(ctx) })
	g.Go(func() error { return n.runBoard(ctx) })
	g.Go(func() error { return n.keepSeries(ctx) })
	n.handle()
	g.Go(func() error { return n.bulk.Run(ctx) })
	g.Go(func() error { return n.control.Run(ctx) })
	g.Go(func() error { return n.takePart(ctx, g) })
	if err := g.Wait(); err != nil && ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	} else {
		return err
	}
}

// takePart joins, then starts what runs for as long as the node does.
func (n *Node) takePart(ctx context.Context, g *errgroup.Group) error {
	if n.member.Swarm == "" {
		if err := n.join(ctx); err != nil {
			return err
		}
	}
	k, err := verified.Open(n.dir, n.member, n.key(), n.log)
	if err != nil {
		return err
	}
	if n.operator != nil {
		k.Lost = func(as member.ID, what string) {
			n.note(Event{Kind: "not-published", Member: string(as), Text: what})
		}
	}
	k.SpreadKeys(n.time.meta)
	n.keeper = k
	known := k.View()
	n.applyLimits()
	g.Go(func() error { return k.Run(ctx) })
	n.heedHalts(ctx, g)
	n.log.Info("member of the swarm", "swarm", n.member.Swarm, "member", n.member.ID, "platform", platform())
	close(n.kept)
	g.Go(func() error { return n.tendReserve(ctx) })
	if err := n.cache.Resume(ctx); err != nil {
		return err
	}
	g.Go(func() error { return n.tendStore(ctx) })
	n.sweep()
	if err := n.firstPull(ctx); err != nil {
		return err
	}
	if err := n.startGossip(ctx); err != nil {
		return err
	}
	if n.voter, err = n.newVoter(); err != nil {
		return err
	}
	n.audit = newRecorder(n)
	close(n.ready)
	g.Go(func() error { return n.audit.Run(ctx) })
	g.Go(func() error { return n.gossip.Run(ctx) })
	g.Go(func() error { return n.meetFounder(ctx) })
	g.Go(func() error { return n.remember(ctx) })
	g.Go(func() error { return n.watchAddresses(ctx) })
	g.Go(func() error { return n.keepAddress(ctx) })
	g.Go(func() error { return n.show(ctx) })
	g.Go(func() error { return n.keepName(ctx) })
	g.Go(func() error { return n.announceViews(ctx) })
	g.Go(func() error { return n.pullAnnounced(ctx) })
	g.Go(func() error { return n.pullPeriodically(ctx) })
	g.Go(func() error { return n.pushOrders(ctx) })
	g.Go(func() error { return n.prefetchManifests(ctx) })
	g.Go(func() error { return n.watchViews(ctx) })
	g.Go(func() error { return n.vote(ctx) })
	g.Go(func() error { return n.report(ctx) })
	g.Go(func() error { return n.relayReports(ctx) })
	g.Go(func() error { return n.gather(ctx) })
	g.Go(func() error { return n.advertise(ctx) })
	g.Go(func() error { return n.watchOrders(ctx, known) })
	g.Go(func() error { return n.watchClones(ctx) })
	g.Go(func() error { return n.passHalts(ctx) })
	if n.operator != nil {
		g.Go(func() error { return n.operator.run(ctx) })
	}
	return nil
}

// Close frees what New opened, in reverse order. It may be called at any time, and
// twice.
func (n *Node) Close() error {
	n.closed.Do(func() {
		var errs []error
		n.programs.end()
		n.spools.Close()
		errs = append(errs, n.cache.Close())
		for _, r := range n.runners() {
			errs = append(errs, r.Close())
		}
		if n.control != nil {
			errs = append(errs, n.control.Close())
		}
		if n.bulk != nil {
			errs = append(errs, n.bulk.Close())
		}
		switch {
		case n.gossip != nil:
			errs = append(errs, n.gossip.Close())
		case n.streams != nil:
			errs = append(errs, n.streams.Close(), n.packets.Close())
		}
		errs = append(errs, n.events.close())
		if n.reserve != nil {
			n.reserve.Close()
		}
		if n.lock != nil {
			errs = append(errs, n.lock.Unlock())
		}
		n.err = errors.Join(errs...)
	})
	return n.err
}

// platform is what the node says of the machine it runs on.
func platform() string { return runtime.GOOS + "/" + runtime.GOARCH }

// labels are those of the roster and the platform.
func labels(m *member.Member) map[string]string {
	out := map[string]string{member.PlatformLabel: platform()}
	for k, v := range m.Labels {
		out[k] = v
	}
	return out
}
