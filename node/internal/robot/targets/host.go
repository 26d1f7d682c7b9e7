// Package targets connects a robot's components to the swarm. Driver carries out the decision
// about each component's target release, and Permits obtains the voters' permission before a switch.
package targets

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/update"
)

// Metrics receives the component events that affect metrics.
type Metrics interface {
	Runs(component string, release manifest.Digest)
	Exited(component string)
}

// A Host is the interface from a robot's components to their node. It implements most parts of
// component.Node.
type Host struct {
	Cluster   *cluster.State
	Documents *documents.Fetcher
	Syncer    *metadata.Syncer
	Plans     *plans.Tracker
	Programs  *programs.Set
	Transfer  *transfer.Service
	Reports   *reports.Service
	Permits   *Permits
	Windows   *Windows
	Driver    *Driver
	History   *history.Log
	Metrics   Metrics
}

// Node returns the parts of the node that a component uses.
func (ho *Host) Node() component.Node {
	return component.Node{Swarm: ho, Targets: ho.Driver, Permits: ho, Documents: ho.Documents, Packs: ho.Transfer, Downloads: ho, History: ho, Reporter: ho}
}

func (ho *Host) View() *verified.View { return ho.Cluster.LoadedView() }

func (ho *Host) Joined() <-chan struct{} { return ho.Cluster.Loaded() }

func (ho *Host) Leaving() bool { return ho.Cluster.Leaving.Load() }

func (ho *Host) AwaitGroup(ctx context.Context, component string, to manifest.Ref) error {
	return ho.Permits.AwaitGroup(ctx, component, to)
}

func (ho *Host) Arm(ctx context.Context, name string, to manifest.Ref, empty bool) error {
	err := ho.Permits.Request(ctx, name, to, empty)
	if err == nil {
		return nil
	}
	d := denial(err)
	d.Turn = d.Turn || d.Cause.Code == cause.AwaitsOtherRobots && ho.rollsBackEagerly(name)
	return d
}

func (ho *Host) UnmetCondition(release manifest.Digest) string {
	return ho.Transfer.BlockedFor(release)
}

func (ho *Host) Fetch(ctx context.Context, img *store.Image, progress func(permille int)) error {
	return ho.Transfer.Exchange.Fetch(ctx, img, progress)
}

func (ho *Host) UnavailablePieces(image manifest.Digest) (missing, pieces int) {
	s, _ := ho.Transfer.Exchange.Stats(image)
	return s.Nowhere, s.Pieces
}

func (ho *Host) Announce(ctx context.Context, img *store.Image, members int) {
	ho.Transfer.Exchange.Tell(ctx, img, members)
}

func (ho *Host) RecordEvent(component, kind, text string) {
	ho.History.Record(model.Event{Kind: kind, Member: string(ho.Cluster.ID()), Component: component, Text: text})
}

func (ho *Host) RecordExit(component string, x install.Exit) {
	ho.Metrics.Exited(component)
	text := component + " ended: " + x.Words()
	if x.Log != "" {
		text += "; log: " + x.Log
	}
	if x.Left != "" {
		text += "; its child processes were stopped: " + x.Left
	}
	ho.RecordEvent(component, "payload-ended", text)
}

func (ho *Host) RecordStatus(component string, s update.Status) {
	ho.Metrics.Runs(component, s.Running.Digest)
	ho.History.RecordPhase(ho.Cluster.ID(), component, s)
}

func (ho *Host) SendReport() { ho.Reports.SendNow() }

func (ho *Host) MachineProblem() cause.Cause {
	if why := ho.History.WriteErrorText(); why != "" {
		return cause.Cause{Code: cause.DiskUnwritable, Detail: why}
	}
	if localfs.CheckMoreInodes(string(ho.Cluster.Dir), 1) != nil {
		return cause.Cause{Code: cause.NoInodes, Detail: "almost none are free"}
	}
	if names := ho.Programs.FormerRunning(); len(names) > 0 {
		return cause.Cause{Code: cause.FormerComponents, Components: names, Detail: strings.Join(names, ", ")}
	}
	if v := ho.View(); v != nil && v.Order != nil && ho.windowAhead(v) {
		return ho.Windows.recentClockProblem(v)
	}
	return cause.Cause{}
}

// Healthy sends a report as soon as this robot has completed the soak time of the current stage.
// The stage would otherwise wait for the next periodic report, which takes up to 7 s on a LAN and
// 90 s on a low-bandwidth radio.
func (ho *Host) Healthy(release manifest.Ref, from, to uint32) {
	v := ho.Cluster.LoadedView()
	if v == nil || v.Order == nil || v.Order.Rollout == nil {
		return
	}
	r := v.Order.Rollout
	if r.Status != order.Running || r.Release != release || !r.Opened.Has(int(v.Self)) {
		return
	}
	if p := ho.Plans.Plan(v, r); p != nil && !p.Choice.InUse && plans.CompletesSoak(plans.GateOf(p, r.Stage), r.Opened.Count(), from, to) {
		ho.Reports.SendNow()
	}
}

// AgentWatch returns the health check for a new version of Starling itself. During its trial, the
// new version must show that it can reach the swarm.
func (ho *Host) AgentWatch(component string) install.Watch {
	return install.Watch{Name: "swarm connection", Prober: &swarmProbe{host: ho, component: component}, Timeout: time.Minute, StartAfter: math.MaxInt64}
}

// A swarmProbe is the health check of an agent on trial. It requires contact with the swarm,
// because an agent that cannot reach the swarm could never be updated again. A robot that is out of
// range has until the trial's deadline.
type swarmProbe struct {
	host      *Host
	component string
	succeeded atomic.Bool
}

func (p *swarmProbe) Probe(ctx context.Context) error {
	if r, err := p.host.Programs.Find(p.component); err != nil || p.succeeded.Load() || r.Status().Phase != member.Trial {
		return err
	}
	v := p.host.Cluster.ReadyView()
	if v == nil {
		return nodeerr.ErrNotReady
	}
	err := errors.New("no other member is reachable")
	if peers := p.host.Cluster.Reachable(v); len(peers) > 0 {
		err = p.host.Syncer.Pull(ctx, peers[rand.IntN(len(peers))], "")
	} else if len(v.Roster.Robots()) == 1 { // the only robot has no peers while the laptop is offline
		err = nil
	}
	p.succeeded.Store(err == nil)
	return err
}
