package node

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/admin"
	"github.com/starling-swarm/starling/node/internal/checkup"
	"github.com/starling-swarm/starling/node/internal/cluster"
	"github.com/starling-swarm/starling/node/internal/diagnostics"
	"github.com/starling-swarm/starling/node/internal/discovery"
	"github.com/starling-swarm/starling/node/internal/documents"
	"github.com/starling-swarm/starling/node/internal/enrol"
	"github.com/starling-swarm/starling/node/internal/history"
	"github.com/starling-swarm/starling/node/internal/images"
	"github.com/starling-swarm/starling/node/internal/logs"
	"github.com/starling-swarm/starling/node/internal/metadata"
	"github.com/starling-swarm/starling/node/internal/metered"
	"github.com/starling-swarm/starling/node/internal/mirror"
	"github.com/starling-swarm/starling/node/internal/plans"
	"github.com/starling-swarm/starling/node/internal/programs"
	"github.com/starling-swarm/starling/node/internal/receipts"
	"github.com/starling-swarm/starling/node/internal/relay"
	"github.com/starling-swarm/starling/node/internal/remote"
	"github.com/starling-swarm/starling/node/internal/reports"
	"github.com/starling-swarm/starling/node/internal/robotconfig"
	"github.com/starling-swarm/starling/node/internal/rpc"
	"github.com/starling-swarm/starling/node/internal/statecopy"
	"github.com/starling-swarm/starling/node/internal/statedir"
	"github.com/starling-swarm/starling/node/internal/storage"
	"github.com/starling-swarm/starling/node/internal/transfer"
	"github.com/starling-swarm/starling/node/internal/updates"
	"github.com/starling-swarm/starling/node/internal/voter"
	"github.com/starling-swarm/starling/node/join"
)

// assemble creates the services and connects them. It locks nothing and opens no port. A service
// holds pointers only to services that were created earlier. The few calls from an earlier service
// to a later service go through callbacks, which this function sets.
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
	faults, tracker, health := &rpc.Faults{Cluster: c, History: n.history}, &plans.Tracker{Cluster: c}, reports.NewTable()

	// Members and metadata.
	n.discovery = discovery.New(discovery.Config{
		Cluster: c, RPC: n.rpc, History: n.history, Network: cfg.Network, Log: log,
		Advertise: cfg.Advertise, Addresses: cfg.Addresses, InterfaceKinds: cfg.InterfaceKinds, TransferInterfaces: cfg.Interfaces,
	})
	n.link = &metered.Monitor{Cluster: c, Discovery: n.discovery, History: n.history, Network: cfg.Network, Log: log}
	if c.Metered.Store(cfg.Metered); !cfg.Metered {
		n.link.Names = cfg.MeteredInterfaces
	}
	n.relay = relay.New(relay.Config{Cluster: c, RPC: n.rpc, Discovery: n.discovery, History: n.history, OutboundOnly: cfg.OutboundOnly, Log: log})
	n.documents = documents.New(documents.Config{Cluster: c, RPC: n.rpc, Faults: faults, Log: log})
	n.syncer = metadata.NewSyncer(metadata.Config{Cluster: c, RPC: n.rpc, Discovery: n.discovery, Documents: n.documents, Log: log})
	n.freezes = &metadata.Freezes{Cluster: c, RPC: n.rpc, Syncer: n.syncer, Log: log}
	n.rollbacks = &metadata.Withdrawals{Cluster: c, RPC: n.rpc, History: n.history, Log: log}

	// Programs and images.
	n.programs = &programs.Set{Cluster: c, History: n.history, Log: log}
	n.settings = robotconfig.New(robotconfig.Config{Cluster: c, RPC: n.rpc, Programs: n.programs, Log: log})
	cache := images.New(c.Dir.Path("images"), c.Docs, cfg.ReserveBytes, n.documents.Want, log)
	n.images = &storage.Images{
		Cluster: c, Cache: cache, Documents: n.documents, Plans: tracker, Programs: n.programs, History: n.history, Log: log,
		ReserveBytes: cfg.ReserveBytes, StoreHigh: cfg.StoreHigh, StoreLow: cfg.StoreLow,
	}
	c.Docs.Protect(n.images.DocumentsInUse)
	n.transfer = transfer.New(transfer.Config{
		Cluster: c, RPC: n.rpc, Paths: n.discovery.Paths, Faults: faults, Documents: n.documents, Plans: tracker, Programs: n.programs, Cache: cache, History: n.history, Log: log,
		Limits:     artifacts.Limits{Up: cfg.UploadBytesPerSec, Down: cfg.DownloadBytesPerSec, Peer: cfg.PeerBytesPerSec, Control: cfg.ControlBytesPerSec},
		Interfaces: cfg.Interfaces, OnlyWhen: cfg.OnlyWhen, CongestionControl: cfg.CongestionControl,
	})
	swarm := mirror.Swarm{Cluster: c, Plans: tracker, Health: health}
	n.mirror = mirror.New(mirror.Config{Swarm: swarm, Documents: n.documents, Transfer: n.transfer, Images: n.images, History: n.history, Log: log})
	n.departure = &mirror.Checker{Swarm: swarm, RPC: n.rpc, Transfer: n.transfer, Images: n.images, Log: log}

	// Decisions and their inputs.
	n.archive = &reports.Archive{Cluster: c, Health: health, Log: log}
	n.stateCopy = &statecopy.Copy{Cluster: c, RPC: n.rpc, Log: log}
	n.voter = voter.New(voter.Config{
		Cluster: c, RPC: n.rpc, Absences: &n.discovery.Absences, Archive: n.archive, Documents: n.documents, Syncer: n.syncer, Plans: tracker, Health: health, History: n.history, Log: log,
		Selections: n.stateCopy.Selections,
	})
	n.reports = reports.New(reports.Config{
		Cluster: c, RPC: n.rpc, Discovery: n.discovery, Plans: tracker, Programs: n.programs, Health: health, History: n.history,
		Voter: n.voter, IsCharging: n.transfer.IsCharging, Log: log,
	})
	n.admin = admin.New(admin.Config{
		Cluster: c, RPC: n.rpc, Discovery: n.discovery, Syncer: n.syncer, Voter: n.voter, History: n.history, Log: log,
		RelayAddresses: n.relay.InviteAddresses,
		StateCopy:      n.stateCopy,
		Disconnect:     func(k envelope.Key) { n.transfer.Exchange.Gone(k) },
	})
	n.packer = storage.NewPacker(n.images, n.admin.Signer)
	n.reserve = &storage.Reserve{Cluster: c, History: n.history, OnWritable: n.reports.SendNow, Log: log}
	joinNow, retryJoin := enrol.JoinNow(cfg.Invite)
	n.joiner = &enrol.Joiner{
		Cluster: c, RPC: n.rpc, Discovery: n.discovery, Syncer: n.syncer, History: n.history, Log: log,
		Invite: cfg.Invite, Name: cfg.Name, FormerName: cfg.FormerName, Named: cfg.Named, RetryNow: retryJoin,
	}

	// Diagnostics.
	n.metrics = diagnostics.OpenMetrics(diagnostics.MetricsConfig{
		Cluster: c, RPC: n.rpc, Documents: n.documents, Programs: n.programs, History: n.history, Measure: cfg.Measure, Log: log,
	})
	n.inspector = &diagnostics.Inspector{
		Cluster: c, RPC: n.rpc, Documents: n.documents, Programs: n.programs, Transfer: n.transfer, Metrics: n.metrics,
		Probe: n.voter.Probe, ReserveBytes: cfg.ReserveBytes, Log: log,
	}
	prober := &checkup.Prober{Cluster: c, RPC: n.rpc, Discovery: n.discovery, Transfer: n.transfer}
	responder := &checkup.Responder{
		Cluster: c, RPC: n.rpc, Prober: prober,
		Machine: &checkup.MachineChecker{Cluster: c, Programs: n.programs, History: n.history, ClockSynchronized: cfg.ClockSynchronized, ReserveBytes: cfg.ReserveBytes},
	}
	n.checker = &checkup.Checker{Cluster: c, RPC: n.rpc, Discovery: n.discovery, Inspector: n.inspector, Prober: prober, Responder: responder, RelayState: n.relay.State, Log: log}
	n.rollouts = &diagnostics.Rollouts{Cluster: c, RPC: n.rpc, Plans: tracker, Replica: n.voter.Replica, Log: log}
	n.reviewer = &robotconfig.Reviewer{Cluster: c, Fetch: n.transfer.FleetConfig, Changed: n.history.NotifyChange}
	n.receipts = &receipts.Exchange{Cluster: c, RPC: n.rpc}
	n.records = &diagnostics.Records{Cluster: c, RPC: n.rpc, Documents: n.documents, Programs: n.programs, History: n.history, Metrics: n.metrics, Log: log}

	// The interface between the components and the node.
	n.host = &updates.Host{
		Cluster: c, Documents: n.documents, Syncer: n.syncer, Plans: tracker, Programs: n.programs, Transfer: n.transfer,
		Reports: n.reports, History: n.history, Metrics: n.metrics, OnStep: cfg.FailPoint, AwaitsConfig: n.settings.Awaited, Selections: n.stateCopy.Selections,
		Windows: updates.Windows{Dir: c.Dir, Programs: n.programs, Own: cfg.Window, ClockSynchronized: cfg.ClockSynchronized, Log: log},
		Permits: &updates.Permits{
			Cluster: c, RPC: n.rpc, Syncer: n.syncer, Freezes: n.freezes, Plans: tracker, Programs: n.programs, Reports: n.reports,
			Withdrawals: n.rollbacks, Log: log,
		},
	}
	n.retrier = &updates.Retrier{Host: n.host, RPC: n.rpc}

	// Remote restart, stop and start.
	n.auditor = &remote.Auditor{Cluster: c, RPC: n.rpc}
	n.commands = remote.NewServer(remote.ServerConfig{Cluster: c, Programs: n.programs, History: n.history, Publish: n.auditor.Publish})
	n.commander = &remote.Client{Cluster: c, RPC: n.rpc, History: n.history, Auditor: n.auditor}

	// Callbacks to higher services.
	n.rpc.HasSeat, n.syncer.IsLeader = n.voter.HasSeat, n.voter.IsLeader
	n.stateCopy.Replica, n.stateCopy.OnSelections = n.voter.Replica, func() { n.host.OnCommit("") }
	n.discovery.Contact = n.syncer.Pull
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

	n.rpc.Register(slices.Concat(
		n.discovery.Paths.Protocols(),
		n.documents.Protocols(), n.syncer.Protocols(), n.freezes.Protocols(), n.transfer.Protocols(), n.voter.Protocols(), n.reports.Protocols(),
		n.admin.Protocols(), n.metrics.Protocols(), n.inspector.Protocols(), responder.Protocols(), n.rollouts.Protocols(), n.records.Protocols(), n.retrier.Protocols(),
		n.receipts.Protocols(), n.settings.Protocols(), n.auditor.Protocols(), n.commands.Protocols(), n.joiner.Protocols(), n.mirror.Protocols(),
		n.stateCopy.Protocols(), n.relay.Protocols(), n.host.Permits.Protocols(), n.rollbacks.Protocols(), []rpc.Protocol{joinNow},
	)...)
	return n
}
