// Package reports signs and sends this robot's health reports, receives those of other robots, and
// on a voter forwards them. Table keeps the newest report of each robot and component.
package reports

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
)

const (
	reportProtocol = "/starling/report/1"
	// BatchProtocol carries a Message.
	BatchProtocol = "/starling/reports/1"
)

// newerReportProtocol notifies a member that its reports are being ignored, because the sender
// holds a report from that member with a higher sequence number. This happens to one of two
// machines with a cloned disk, and to a machine with a wrong clock whose disk was restored from a
// backup. The request is the newer report, signed with the member's key. The response is empty.
const newerReportProtocol = "/starling/said/1"

// Voter is this node's voter role. It exists whether or not the node currently votes.
type Voter interface {
	// Observe receives each new report.
	Observe(h *member.Health, sealed []byte)
	// Replica returns nil if this node runs no Raft replica.
	Replica() *consensus.Replica
	// PushAccusations resends the proofs against voters that signed twice.
	PushAccusations(context.Context, *errgroup.Group)
}

// Config holds the dependencies of a Service.
type Config struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Plans     *plans.Tracker
	Programs  *programs.Set
	Health    *Table
	History   *history.Log
	Voter     Voter
	// Selections returns the partial rollouts with which this robot may catch up.
	Selections func() rollout.Selections
	// IsCharging reports whether the robot is charging.
	IsCharging func(now time.Time) bool
	Log        *slog.Logger
}

// A Service sends, receives and forwards health reports.
type Service struct {
	Config
	Audit     *auditlog.Recorder // set before the node is ready
	Relay     *Relay
	Causes    *Causes
	Sequence  atomic.Uint64 // the sequence number of this robot's last report
	Recipient atomic.Uint32 // selects the voter that receives the reports in a large swarm

	grantor atomic.Pointer[envelope.Key] // see ReportTo

	newerReport atomic.Uint64           // the next sequence must be higher; see handleNewerReport
	inUse       hoursInUse              // used by Send only
	soaks       map[string]*soakCounter // by component; used by Send only
	failures    chan []byte             // failure reports to forward; new ones are dropped when it is full
	sendNow     chan struct{}           // capacity 1
	done        chan struct{}
}

// New returns a Service. The node starts the Service's loops once the node is ready.
func New(cfg Config) *Service {
	return &Service{Config: cfg, Relay: NewRelay(), Causes: newCauses(cfg), failures: make(chan []byte, 64), sendNow: make(chan struct{}, 1), done: make(chan struct{})}
}

// Protocols lists the protocols that the Service serves.
func (rs *Service) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: reportProtocol, Idempotent: true, MaxRequest: MaxBytes, Handler: rs.handleReport},
		{Name: BatchProtocol, MaxRequest: MaxMessageBytes, Handler: rs.handleReports},
		{Name: newerReportProtocol, MaxRequest: MaxBytes, Handler: rs.handleNewerReport},
		{Name: causeProtocol, Idempotent: true, MaxRequest: maxComponentName, Handler: rs.Causes.handle},
	}
}

// handleReport receives one health report, either directly from its robot or forwarded.
func (rs *Service) handleReport(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	v := rs.Cluster.View()
	h, err := openReport(v, request)
	if err != nil {
		return nil, err
	}
	firstHand := v.KeyOf(h.Robot) == peer
	rs.accept(h, request, firstHand)
	if firstHand {
		rs.sendNewerReport(ctx, peer, h)
	}
	return nil, nil
}

// accept stores a verified report, passes it to this node's voter role, and returns whether the
// report was new. If a failure report comes directly from its robot, a voter forwards the report,
// because the robot may have reached only this voter.
func (rs *Service) accept(h *member.Health, sealed []byte, firstHand bool) bool {
	if !rs.Health.Merge(h, sealed) {
		return false
	}
	rs.Causes.observe(h)
	rs.History.NotifyChange()
	if h.Component != LevelComponent {
		rs.Audit.RecordReport(h, sealed)
	}
	rs.Voter.Observe(h, sealed)
	if firstHand && h.Result == member.Failed && rs.Voter.Replica() != nil {
		select {
		case rs.failures <- sealed:
		default: // the robot repeats its report
		}
	}
	return true
}

// sendNewerReport responds to the report h if it is outdated. It sends the member the newer report
// of another boot that this node has stored for that member.
func (rs *Service) sendNewerReport(ctx context.Context, to envelope.Key, h *member.Health) {
	r, ok := rs.Health.latest(h.Robot)
	if !ok || r.Health.Boot == h.Boot || r.Health.Sequence < h.Sequence {
		return // h is from the latest boot
	}
	if _, err := rs.RPC.Call(ctx, to, newerReportProtocol, r.Sealed, 0); err != nil {
		rs.Log.Debug("cannot notify a member that its report is outdated", "member", h.Robot, "err", err)
	}
}

// handleNewerReport receives a report that was signed with this member's key by another machine or
// an earlier run. Unless this node has passed that report's sequence number, its next report
// continues above that number.
func (rs *Service) handleNewerReport(_ context.Context, _ envelope.Key, request []byte) ([]byte, error) {
	v := rs.Cluster.View()
	h, _, err := member.OpenHealth(request, v.Swarm, v.KeyOf)
	if err != nil || h.Robot != v.Self || h.Sequence < rs.Sequence.Load() {
		return nil, err
	}
	rs.Log.Warn("other members have a newer report from this member; check for a cloned or restored disk", "sequence", h.Sequence)
	rs.newerReport.Store(h.Sequence)
	if h.Leaving { // otherwise wait for the next regular report, so that two running clones do not race
		rs.SendNow()
	}
	return nil, nil
}

// LevelComponent is the component name in the report of a machine that runs no component. Such a
// report only announces the machine's feature level, while the swarm's level is lower.
const LevelComponent = "starling.level"
