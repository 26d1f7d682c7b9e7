// Package transfer connects the image exchange to a node. It decides when, how fast and over which
// interfaces images are transferred, from the configuration and the plans of open rollouts. It also
// rates the cost of each source.
package transfer

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/model"
)

// Config holds the dependencies and settings of a Service. node.Config describes the settings.
type Config struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Faults    *rpc.Faults
	Paths     Paths
	Documents *documents.Fetcher
	Plans     *plans.Tracker
	Programs  *programs.Set
	Cache     *inventory.Cache
	History   *history.Log
	Log       *slog.Logger

	Limits            artifacts.Limits
	Interfaces        []string
	OnlyWhen          []model.Condition // see CheckConditions
	CongestionControl string
}

// A Service transfers images. It is safe for concurrent use after Open.
type Service struct {
	Config
	Exchange *artifacts.Exchange // set by Open

	conditions    *conditions
	costs         *costs
	interfaces    *interfaceFilter
	gossipBytes   atomic.Uint64 // sent by gossip and already charged
	planRequested atomic.Bool   // a background fetch of the plan is pending

	mu     sync.Mutex       // guards limits
	limits artifacts.Limits // in effect
}

// New returns a Service that has no image exchange yet; Open creates the exchange.
func New(cfg Config) *Service {
	ts := &Service{Config: cfg, conditions: newConditions(cfg.OnlyWhen), interfaces: newInterfaceFilter(cfg.Interfaces), limits: cfg.Limits}
	ts.costs = &costs{ts: ts}
	return ts
}

// Open creates the exchange, which needs the node's key.
func (ts *Service) Open() (err error) {
	l := ts.Limits
	ts.Exchange, err = artifacts.New(artifacts.Config{
		Peers: Peers{ts}, Costs: ts.costs, Self: ts.Cluster.Key(), Seed: ts.Cluster.OperatorNode, Retry: ts.Cluster.Timing.FetchRetry,
		UploadBytesPerSec: l.Up, DownloadBytesPerSec: l.Down, PeerBytesPerSec: l.Peer, ControlBytesPerSec: l.Control,
		Look: ts.linkLoad, Events: ts.handleEvent, Log: ts.Log,
	})
	if err == nil {
		ts.Cache.Hold, ts.RPC.Limiter = ts.Exchange.Hold, ts.Exchange
	}
	return err
}

// Protocols lists the protocols that the Service serves.
func (ts *Service) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: artifacts.Protocol, Bulk: true, Stream: ts.handleImages},
		{Name: artifacts.StripedProtocol, Bulk: true, Stream: ts.handleImages},
	}
}

// Peers gives the exchange access to the other members.
type Peers struct{ *Service }

// Open opens an exchange stream over an interface that images may use.
func (ts Peers) Open(ctx context.Context, to envelope.Key) (artifacts.Stream, error) {
	var s *p2p.Stream
	var err error
	if ts.Cluster.Timing.Direct {
		s, err = ts.RPC.Bulk.OpenDirectOr(ctx, to, artifacts.StripedProtocol, artifacts.Protocol)
	} else {
		s, err = ts.RPC.Bulk.Open(ctx, to, artifacts.Protocol)
	}
	if err != nil {
		return nil, err
	}
	if err := ts.interfaces.allow(s.LocalAddr()); err != nil {
		ts.RPC.Reset(s)
		return nil, err
	}
	ts.costs.forget(to)
	return s, nil
}

// Candidates lists members that may hold an image.
func (ts Peers) Candidates() []envelope.Key { return ts.Cluster.Candidates() }

// handleImages serves an incoming exchange stream.
func (ts *Service) handleImages(ctx context.Context, s *p2p.Stream) {
	if err := ts.interfaces.allow(s.LocalAddr()); err != nil {
		ts.Log.Debug("transfer refused", "peer", s.Peer().Short(), "err", err)
		ts.RPC.Reset(s)
		return
	}
	ts.costs.forget(s.Peer())
	var learning sync.WaitGroup
	defer learning.Wait()
	learning.Go(func() { ts.costs.learnDownloader(ctx, s.Peer()) })
	if err := ts.Exchange.Serve(ctx, s, s.Peer()); err != nil && ctx.Err() == nil {
		ts.Log.Debug("transfer ended", "peer", s.Peer().Short(), "err", err)
	}
}

// linkLoad returns the congestion signals that control the rate of image transfers. It also deducts
// the bytes that gossip has sent since the last call from the bandwidth for images.
func (ts *Service) linkLoad() pace.Look {
	l := pace.Look{Floor: ts.unmet() != ""}
	if !ts.Cluster.IsReady() {
		return l
	}
	p, s := ts.Cluster.Gossip.Probe(), ts.Cluster.Gossip.Stats()
	l.Strain = pace.Strain{Probes: p.Count, Trip: p.Trip, Least: p.Least, Score: s.Health}
	l.Members, l.UsualRTT = s.Alive, p.Usual
	if fresh := s.SentBytes - ts.gossipBytes.Swap(s.SentBytes); fresh > 0 {
		ts.RPC.Charge(int(fresh))
	}
	return l
}

// handleEvent logs and records an event of the exchange.
func (ts *Service) handleEvent(e artifacts.Event) {
	switch e := e.(type) {
	case artifacts.ChunkRejected:
		who := ts.Cluster.PeerName(e.From)
		text := fmt.Sprintf("sent corrupt data for chunk %d of image %s", e.Chunk, e.Image.Short())
		ts.Faults.Add(model.PeerFaults{Member: who, Kind: "wrong-bytes", Last: time.Now().UTC(), Text: text, Out: e.Out})
		ts.Log.Warn("chunk rejected", "peer", who, "chunk", e.Chunk, "left_out", e.Out)
		ts.History.Record(model.Event{Kind: "chunk-rejected", Member: who, Text: who + " " + text})
	case artifacts.PeerFault:
		ts.Faults.Report(ts.Cluster.PeerName(e.From), e.Kind.String(), e.Text, e.Out)
	case artifacts.SafeToLeave:
		ts.Log.Info("safe to leave", "image", e.Image.Short())
		ts.History.Record(model.Event{Kind: "safe-to-leave", Text: "enough members have every chunk of image " + e.Image.Short() + "; this node can safely go offline"})
	case artifacts.PieceVerified:
		ts.History.NotifyChange()
	}
}

func (ts *Service) View() model.Transfer {
	c, l := ts.Config, ts.effectiveLimits()
	out := model.Transfer{
		Profile: ts.Cluster.Profile,
		MaxUp:   l.Up, MaxDown: l.Down, MaxPeer: l.Peer, MaxControl: l.Control, Plan: ts.PlanLimits(), Waits: ts.blocked(),
		Interfaces: append([]string{}, c.Interfaces...), OnlyWhen: append([]model.Condition{}, c.OnlyWhen...), Measured: []model.LinkRate{}, Faults: ts.Faults.List(),
	}
	out.CongestionControl = viewCongestionControl(c.CongestionControl, runtime.GOOS, ts.RPC.Bulk.CongestionControl(), ts.RPC.Control.CongestionControl())
	out.Now, out.Slowed, out.Floored = ts.Exchange.Pace()
	for _, r := range ts.Exchange.Rates() {
		out.Measured = append(out.Measured, model.LinkRate{Member: ts.Cluster.PeerName(r.Peer), Up: int64(r.Up), Down: int64(r.Down)})
	}
	return out
}
