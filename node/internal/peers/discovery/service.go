// Package discovery finds the other members and keeps this node findable. It selects the node's own
// address, remembers the addresses of members, searches the local network, and starts gossip.
package discovery

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/pace"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/model"
)

// Config holds the dependencies of a Service.
type Config struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	History *history.Log
	Network model.Network
	// Advertise is the IP address at which others reach this machine. Empty detects it.
	Advertise string
	// Addresses are further DNS names or IP addresses of this machine, which are on no interface.
	Addresses []string
	// InterfaceKinds overrides the detected kinds of interfaces, by name.
	InterfaceKinds map[string]model.InterfaceKind
	// TransferInterfaces are the interfaces that images may use. Empty allows all.
	TransferInterfaces []string
	Log                *slog.Logger
}

// A Service tracks the addresses of this node and of the other members.
type Service struct {
	Config
	Ports    *network.Ports // set before gossip starts
	Book     *AddressBook   // set by Open
	Paths    *Paths
	Absences Absences
	Clones   Clones
	// LastRelays may be used once the node is ready.
	LastRelays *LastRelays

	// Contact sends an authenticated request to the member with this key at a bulk address. It must
	// be set before gossip starts.
	Contact func(ctx context.Context, key envelope.Key, addr string) error

	selector   selector                     // owned by StartGossip, and then by AnnounceAddress
	host       atomic.Pointer[string]       // the address at which others reach this node
	confirmed  atomic.Bool                  // a member has had a connection through host
	own        atomic.Pointer[[]netip.Addr] // the latest result of ownAddresses
	reached    reachedAddress
	recheck    chan struct{}    // wakes AnnounceAddress; capacity 1
	recheckNow chan chan<- bool // requests of awaitRecheck; unbuffered
	round      int              // counts the calls of gossipSeeds
}

// New returns a service that has read nothing yet.
func New(cfg Config) *Service {
	ds := &Service{Config: cfg, recheck: make(chan struct{}, 1), recheckNow: make(chan chan<- bool)}
	ds.Paths = newPaths(&ds.Config, ds.RecheckAddress)
	ds.LastRelays = &LastRelays{cluster: cfg.Cluster, byMember: map[member.Index]lastRelays{}}
	return ds
}

// Open loads the address book and the record of offline members that an earlier run has stored. It
// only logs errors, because the node works without these files.
func (ds *Service) Open() {
	var err error
	if ds.Book, err = OpenAddressBook(ds.Cluster.Dir.Path("peers")); err != nil {
		ds.Log.Warn("cannot read the saved addresses; starting without them", "err", err)
	}
	ds.Book.isOwn, ds.Paths.book = ds.IsOwnAddress, ds.Book
	if err := ds.Paths.directory.open(ds.Cluster.Dir.Path("addresses")); err != nil {
		ds.Log.Warn("cannot read the members' additional addresses; they will be requested again", "err", err)
	}
	if err := ds.Absences.Open(ds.Cluster.Dir.Path("absences")); err != nil {
		ds.Log.Warn("cannot read the saved list of offline members; starting without it", "err", err)
	}
	if err := ds.LastRelays.open(ds.Cluster.Dir.Path("relays")); err != nil {
		ds.Log.Warn("cannot read the saved list of relays; starting without it", "err", err)
	}
}

// StartGossip creates the gossip membership. The node must already have the gossip key. The
// function meta returns this node's gossip metadata, and the function admit decides which members
// gossip accepts.
func (ds *Service) StartGossip(ctx context.Context, meta func(*verified.View) gossip.Meta, admit func(member.Index, string) bool) (err error) {
	ds.updateHost()
	v := ds.Cluster.View()
	self, _ := ds.Self(v)
	ds.Cluster.Gossip, err = gossip.New(gossip.Config{
		Self: v.Self, Swarm: v.Swarm, Keys: v.KeysInUse, Streams: ds.Ports.Streams,
		Packets:   redirectingConn{ds.Ports.Packets, &ds.Paths.shortcuts},
		Dial:      ds.Paths.shortcuts.redirectDial(network.Dialer(ds.Network, pace.Control), ds.Paths.checkShortcut),
		Advertise: hostPort(self.Host, self.Gossip), Profile: ds.Cluster.Timing.Gossip,
		Admit: admit, Seeds: func() []string { return ds.gossipSeeds(ctx) }, Meta: meta(v), Log: ds.Log,
	})
	return err
}

// HasNoNetwork reports whether no interface of this machine has a link and an address.
func (ds *Service) HasNoNetwork() bool {
	_, mobile := ds.Network.(model.MobileNetwork)
	return mobile && ds.fixedHost() == "" && len(ds.ownAddresses()) == 0
}

// Close closes gossip, or its sockets if it has not started.
func (ds *Service) Close() error {
	switch {
	case ds.Cluster.Gossip != nil:
		return ds.Cluster.Gossip.Close()
	case ds.Ports != nil:
		return ds.Ports.CloseGossip()
	}
	return nil
}
