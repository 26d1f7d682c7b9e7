package node

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/health/status"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/images/maintenance"
	"github.com/starling-swarm/starling/node/internal/images/mirror"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/inspect/checkup"
	"github.com/starling-swarm/starling/node/internal/inspect/diagnostics"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/inspect/logs"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/enrol"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/relay"
	"github.com/starling-swarm/starling/node/internal/peers/releases"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/receipts"
	"github.com/starling-swarm/starling/node/internal/robot/additions"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/robot/remote"
	"github.com/starling-swarm/starling/node/internal/robot/robotconfig"
	"github.com/starling-swarm/starling/node/internal/robot/targets"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/plans"
	"github.com/starling-swarm/starling/node/internal/voting/statecopy"
	"github.com/starling-swarm/starling/node/internal/voting/voter"
	"github.com/starling-swarm/starling/node/join"
)

// assemble creates the services and connects them. It locks nothing and opens no port. A service
// holds pointers only to services that were created earlier. The few calls from an earlier service
// to a later service go through callbacks.
func assemble(cfg Config, t cluster.Timing) *Node {
	if cfg.Network == nil {
		cfg.Network = OSNetwork{}
	}
	cfg.Log, cfg.Name = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)), cmp.Or(cfg.Name, "robot")
	log := cfg.Log
	c := cluster.New(statedir.Dir(cfg.Dir), cfg.Profile, t)
	c.OperatorNode = cfg.OperatorKey != nil
	if h, ok := log.Handler().(logs.Handler); ok && h.Secrets != nil {
		c.Secrets = h.Secrets
	}
	n := &Node{cfg: cfg, cluster: c, history: history.New(log), rpc: &rpc.Client{Cluster: c, Log: log}}
	n.close = sync.OnceValue(n.closeServices)
	w := &wiring{n: n, faults: &rpc.Faults{Cluster: c, History: n.history}, plans: &plans.Tracker{Cluster: c}, health: reports.NewTable()}
	w.members()
	w.programsAndImages()
	w.decisions()
	w.diagnostics()
	w.updates()
	w.remoteControl()
	w.callbacks()
	w.protocols()
	return n
}

// A wiring holds the parts that several services share, and that the Node itself does not need.
type wiring struct {
	n         *Node
	faults    *rpc.Faults
	plans     *plans.Tracker
	health    *reports.Table
	cache     *inventory.Cache
	responder *checkup.Responder
	joinNow   rpc.Protocol
}

// members creates the services that find members and exchange signed metadata.
func (w *wiring) members() {
	n, c, cfg, log := w.n, w.n.cluster, &w.n.cfg, w.n.cfg.Log
	n.discovery = discovery.New(discovery.Config{
		Cluster: c, RPC: n.rpc, History: n.history, Network: cfg.Network, Log: log,
		Advertise: cfg.Advertise, Addresses: cfg.Addresses, InterfaceKinds: cfg.InterfaceKinds, TransferInterfaces: cfg.Interfaces,
	})
	n.link = &discovery.MeteredMonitor{Cluster: c, Discovery: n.discovery, History: n.history, Network: cfg.Network, Log: log}
	if c.Metered.Store(cfg.Metered); !cfg.Metered {
		n.link.Names = cfg.MeteredInterfaces
	}
	n.relay = relay.New(relay.Config{Cluster: c, RPC: n.rpc, Discovery: n.discovery, History: n.history, OutboundOnly: cfg.OutboundOnly, Log: log})
	n.documents = documents.New(documents.Config{Cluster: c, RPC: n.rpc, Faults: w.faults, Log: log})
	n.syncer = metadata.NewSyncer(metadata.Config{Cluster: c, RPC: n.rpc, Discovery: n.discovery, Documents: n.documents, Log: log})
	n.freezes = &metadata.Freezes{Cluster: c, RPC: n.rpc, Syncer: n.syncer, Log: log}
	n.branches = &metadata.Branches{Syncer: n.syncer, History: n.history}
	n.rollbacks = &metadata.SignedRollbacks{Cluster: c, RPC: n.rpc, History: n.history, Log: log}
}

// programsAndImages creates the services that run programs, and that store and transfer their images.
func (w *wiring) programsAndImages() {
	n, c, cfg, log := w.n, w.n.cluster, &w.n.cfg, w.n.cfg.Log
	n.programs = &programs.Set{Cluster: c, History: n.history, Log: log}
	n.peers = releases.New(c, n.rpc, n.programs, log)
	n.settings = robotconfig.New(robotconfig.Config{Cluster: c, RPC: n.rpc, Programs: n.programs, Log: log})
	w.cache = inventory.New(c.Dir.Path("images"), c.Docs, cfg.ReserveBytes, n.documents.Want, log)
	n.documents.Held = w.cache.Held
	n.images = &maintenance.Images{
		Cluster: c, Cache: w.cache, Documents: n.documents, Plans: w.plans, Programs: n.programs, History: n.history, Log: log,
		ReserveBytes: cfg.ReserveBytes, StoreHigh: cfg.StoreHigh, StoreLow: cfg.StoreLow,
	}
	c.Docs.Protect(n.images.DocumentsInUse)
	n.transfer = transfer.New(transfer.Config{
		Cluster: c, RPC: n.rpc, Paths: n.discovery.Paths, Faults: w.faults, Documents: n.documents, Plans: w.plans, Programs: n.programs, Cache: w.cache, History: n.history, Log: log,
		Limits:     artifacts.Limits{Up: cfg.UploadBytesPerSec, Down: cfg.DownloadBytesPerSec, Peer: cfg.PeerBytesPerSec, Control: cfg.ControlBytesPerSec},
		Interfaces: cfg.Interfaces, OnlyWhen: cfg.OnlyWhen, CongestionControl: cfg.CongestionControl,
	})
	swarm := mirror.Swarm{Cluster: c, Plans: w.plans, Health: w.health}
	n.mirror = mirror.New(mirror.Config{Swarm: swarm, Documents: n.documents, Transfer: n.transfer, Images: n.images, History: n.history, Log: log})
	n.departure = &mirror.Checker{Swarm: swarm, RPC: n.rpc, Transfer: n.transfer, Images: n.images, Log: log}
}

// decisions creates the voter, the health reports that it reads, and the administration of the swarm.
func (w *wiring) decisions() {
	n, c, cfg, log := w.n, w.n.cluster, &w.n.cfg, w.n.cfg.Log
	n.archive = &reports.Archive{Cluster: c, Health: w.health, Log: log}
	n.sharer = &reports.Sharer{Archive: n.archive, RPC: n.rpc}
	n.stateCopy = &statecopy.Copy{Cluster: c, RPC: n.rpc, Log: log}
	n.voter = voter.New(voter.Config{
		Cluster: c, RPC: n.rpc, Absences: &n.discovery.Absences, Archive: n.archive, Documents: n.documents, Syncer: n.syncer, Plans: w.plans, Health: w.health, History: n.history, Log: log,
		Selections: n.stateCopy.Selections,
	})
	n.reports = reports.New(reports.Config{
		Cluster: c, RPC: n.rpc, Discovery: n.discovery, Plans: w.plans, Programs: n.programs, Health: w.health, History: n.history,
		Voter: n.voter, Selections: n.stateCopy.Selections, IsCharging: n.transfer.IsCharging, Log: log,
	})
	n.admin = admin.New(admin.Config{
		Cluster: c, RPC: n.rpc, Discovery: n.discovery, Syncer: n.syncer, Voter: n.voter, History: n.history, Log: log,
		InviteAddresses: n.relay.InviteAddresses,
		StateCopy:       n.stateCopy,
		Reports:         w.health.All,
		Documents:       n.documents,
		Disconnect:      func(k envelope.Key) { n.transfer.Exchange.Gone(k) },
	})
	n.packer = maintenance.NewPacker(n.images, n.admin.Signer)
	n.reserve = &maintenance.Reserve{Cluster: c, History: n.history, OnWritable: n.reports.SendNow, Log: log}
	joinNow, retryJoin := enrol.JoinNow(cfg.Invite)
	w.joinNow = joinNow
	n.joiner = &enrol.Joiner{
		Cluster: c, RPC: n.rpc, Discovery: n.discovery, Syncer: n.syncer, History: n.history, Log: log,
		Invite: cfg.Invite, Applicant: cfg.Applicant, Name: cfg.Name, FormerName: cfg.FormerName, Named: cfg.Named, RetryNow: retryJoin,
	}
}

// diagnostics creates the services through which people inspect a swarm.
func (w *wiring) diagnostics() {
	n, c, cfg, log := w.n, w.n.cluster, &w.n.cfg, w.n.cfg.Log
	n.metrics = diagnostics.OpenMetrics(diagnostics.MetricsConfig{
		Cluster: c, RPC: n.rpc, Documents: n.documents, Programs: n.programs, History: n.history, Measure: cfg.Measure, Log: log,
	})
	n.inspector = &diagnostics.Inspector{
		Cluster: c, RPC: n.rpc, Documents: n.documents, Programs: n.programs, Transfer: n.transfer, Metrics: n.metrics,
		Probe: n.voter.Probe, ReserveBytes: cfg.ReserveBytes, Log: log,
	}
	n.packages = diagnostics.NewPackages(n.inspector, w.cache)
	prober := &checkup.Prober{Cluster: c, RPC: n.rpc, Discovery: n.discovery, Transfer: n.transfer}
	w.responder = &checkup.Responder{
		Cluster: c, RPC: n.rpc, Prober: prober,
		Machine: &checkup.MachineChecker{Cluster: c, Programs: n.programs, History: n.history, ClockSynchronized: cfg.ClockSynchronized, ReserveBytes: cfg.ReserveBytes},
	}
	n.checker = &checkup.Checker{Cluster: c, RPC: n.rpc, Discovery: n.discovery, Inspector: n.inspector, Prober: prober, Responder: w.responder, RelayState: n.relay.State, Log: log}
	n.rollouts = &diagnostics.Rollouts{Cluster: c, RPC: n.rpc, Plans: w.plans, Replica: n.voter.Replica, Log: log}
	n.reviewer = &robotconfig.Reviewer{Cluster: c, Fetch: n.transfer.FleetConfig, Changed: n.history.NotifyChange}
	n.receipts = &receipts.Exchange{Cluster: c, RPC: n.rpc, OwnWarnings: func() []Warning { return status.OwnWarnings(n.Status()) }}
	n.records = &diagnostics.Records{Cluster: c, RPC: n.rpc, Documents: n.documents, Programs: n.programs, History: n.history, Metrics: n.metrics, Log: log}
}

// updates connects the components to the swarm.
func (w *wiring) updates() {
	n, c, cfg, log := w.n, w.n.cluster, &w.n.cfg, w.n.cfg.Log
	windows := &targets.Windows{Dir: c.Dir, Programs: n.programs, Own: cfg.Window, ClockSynchronized: cfg.ClockSynchronized, Log: log}
	n.host = &targets.Host{
		Cluster: c, Documents: n.documents, Syncer: n.syncer, Plans: w.plans, Programs: n.programs, Transfer: n.transfer,
		Reports: n.reports, History: n.history, Metrics: n.metrics, Windows: windows,
		Driver: targets.NewDriver(targets.DriverConfig{
			Cluster: c, Documents: n.documents, Programs: n.programs, Settings: n.settings, Windows: windows, Selections: n.stateCopy.Selections, Log: log,
		}),
		Permits: &targets.Permits{
			Cluster: c, RPC: n.rpc, Syncer: n.syncer, Freezes: n.freezes, Plans: w.plans, Programs: n.programs, Reports: n.reports,
			SignedRollbacks: n.rollbacks, Log: log,
		},
	}
	n.retrier = &targets.Retrier{Host: n.host, RPC: n.rpc}
	n.additions = additions.New(additions.Config{
		Cluster: c, Documents: n.documents, Programs: n.programs, History: n.history, Course: n.host.Driver.Course, ResolveSettings: n.settings.Include, Log: log,
	})
	if cfg.AddComponent != nil {
		n.additions.Open = func(name string) (*component.Runner, error) {
			added, err := cfg.AddComponent(name)
			if err != nil {
				return nil, err
			}
			added.Name = name
			return n.newRunner(added)
		}
	}
}

// remoteControl creates the services for remote restart, stop and start.
func (w *wiring) remoteControl() {
	n, c := w.n, w.n.cluster
	n.auditor = &remote.Auditor{Cluster: c, RPC: n.rpc}
	n.commands = remote.NewServer(remote.ServerConfig{Cluster: c, Programs: n.programs, History: n.history, Publish: n.auditor.Publish})
	n.commander = &remote.Client{Cluster: c, RPC: n.rpc, History: n.history, Auditor: n.auditor}
}

// callbacks sets the calls from an earlier service to a later service.
func (w *wiring) callbacks() {
	n := w.n
	n.rpc.HasSeat, n.syncer.IsLeader = n.voter.HasSeat, n.voter.IsLeader
	n.stateCopy.Replica, n.stateCopy.OnSelections = n.voter.Replica, func() {
		n.host.Driver.OnCommit("")
		n.additions.Recheck()
	}
	n.inspector.CanAdd = n.additions.CanAdd
	n.discovery.Contact, n.rpc.LostRelays = n.syncer.Pull, n.discovery.LastRelays.Lost
	n.syncer.OnRenumbered = func(i member.Index) {
		w.health.ForgetOthers(i, n.cluster.View().KeyOf(i))
		n.reports.SendNow()
	}
	n.documents.OnPlan = n.transfer.ApplyLimits
	n.documents.OnWanted = func(k join.DocumentKind, err error) {
		if k == join.PlanDocument {
			n.transfer.PlanFetched(err)
		}
		if err == nil {
			n.voter.Recheck()
		}
	}
	n.admin.NodeByID, n.records.Status, n.records.Nodes = n.NodeByID, n.Status, n.Nodes
}

// protocols registers the handlers of all requests between members.
func (w *wiring) protocols() {
	n := w.n
	n.rpc.Register(slices.Concat(
		n.discovery.Paths.Protocols(), diagnostics.PackagesProtocols(n.packages),
		n.documents.Protocols(), n.syncer.Protocols(), n.freezes.Protocols(), n.transfer.Protocols(), n.voter.Protocols(), n.reports.Protocols(),
		n.admin.Protocols(), n.metrics.Protocols(), n.inspector.Protocols(), w.responder.Protocols(), n.rollouts.Protocols(), n.records.Protocols(), n.retrier.Protocols(),
		n.receipts.Protocols(), n.settings.Protocols(), n.auditor.Protocols(), n.commands.Protocols(), n.joiner.Protocols(), n.mirror.Protocols(),
		n.stateCopy.Protocols(), n.relay.Protocols(), n.host.Permits.Protocols(), n.rollbacks.Protocols(), n.branches.Protocols(), n.sharer.Protocols(), n.peers.Protocols(), []rpc.Protocol{w.joinNow},
	)...)
}
