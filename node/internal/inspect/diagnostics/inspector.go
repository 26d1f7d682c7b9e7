package diagnostics

import (
	"context"
	"log/slog"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/images/transfer"
	"github.com/starling-swarm/starling/node/internal/inspect/selfreport"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/signed/documents"
	"github.com/starling-swarm/starling/node/internal/voting/electorate"
)

// An Inspector queries the state of members: links, programs, system facts and disk space.
type Inspector struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Documents *documents.Fetcher
	Programs  *programs.Set
	Transfer  *transfer.Service
	Metrics   *Metrics
	// Probe sends a member the cheapest request that every build responds to.
	Probe func(context.Context, envelope.Key) (electorate.Response, error)
	// ReserveBytes is the disk space that images may not use.
	ReserveBytes int64
	Log          *slog.Logger
}

// Protocols lists the protocols that the Inspector serves.
func (ip *Inspector) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: selfreport.Protocol, MaxRequest: selfreport.MaxRequestBytes, Handler: ip.RPC.Inspections.Serialize(ip.handleDetails)},
		{Name: selfreport.LinksProtocol, MaxRequest: selfreport.MaxRequestBytes, Handler: ip.RPC.Inspections.Serialize(ip.handleLinks)},
		diskSpaceProtocol.Serve(ip.handleDiskSpace),
	}
}
