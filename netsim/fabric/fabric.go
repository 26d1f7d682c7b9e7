// Package fabric is an in-memory network for unmodified nodes. It carries packets and streams
// between simulated machines with radios, in virtual time.
//
// A Net holds Hosts. A Host is one machine. Its packet and stream sockets behave like those of the
// operating system, with real addresses, deadlines, half-close, windows, resets, and errors such as
// "connection refused". The latency, jitter, rate, queueing, loss and shared airtime between two
// hosts follow from their Radios, their positions, the routing and the active Faults.
//
//	n, err := fabric.New(fabric.Config{Seed: 7, Routing: fabric.Mesh})
//	go n.Run(ctx)
//	a, err := n.AddHost("rover-1", fabric.WiFiMesh, fabric.Point{})
//	b, err := n.AddHost("rover-2", fabric.WiFiMesh, fabric.Point{X: 80})
//	lift, err := n.Apply(fabric.Loss{Share: 0.2})
//
// Hosts are on one flat network, the backbone, unless they move to a Site. A site has its own
// subnet and an uplink, and may be behind NAT.
//
// The network is deterministic. Run processes all events under one lock, from one heap that is
// ordered by time and then by creation order. Every random draw is a hash of the seed, the directed
// link, the packet's sequence number on that link, and the purpose of the draw. An additional fault
// or packet on one link therefore changes no draw on another. Digest hashes everything that was
// delivered or dropped, so runs with equal digests were identical.
//
// The network uses only channels and timers, so it works in a testing/synctest bubble. In that
// case, New and all later calls must be made inside the bubble. The network also works in real
// time.
package fabric

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Routing selects how packets are routed between hosts.
type Routing int

// The routing modes. Under None and Mesh, hosts with unlimited range (lan, wifi, lte, satellite)
// reach each other directly.
const (
	None Routing = iota // direct neighbours only
	Mesh                // shortest path through hosts that are within range of each other
	Star                // all traffic passes through one host, the hub
)

func (r Routing) String() string {
	switch r {
	case None:
		return "none"
	case Mesh:
		return "mesh"
	case Star:
		return "star"
	}
	return fmt.Sprintf("Routing(%d)", int(r))
}

// A Config describes a network.
type Config struct {
	// Seed determines every random draw.
	Seed uint64
	// Routing is the routing mode. The zero value is None.
	Routing Routing
	// Hub is the name of the central host. It must be set if and only if Routing is Star. The host
	// may be added later, but no traffic passes until then.
	Hub string
	// CellMetres is the side of the grid squares in which hosts with a limited range share airtime;
	// see cell. Zero means the range of the radio.
	CellMetres float64
	// RouteLag is how long a mesh keeps its old routes after positions or hosts have changed. It
	// models the convergence time of a routing protocol. Zero means DefaultRouteLag.
	RouteLag time.Duration
	// Window limits the bytes that are in flight or unread in one direction of a stream. The send
	// buffer has the same size. Zero means DefaultWindow.
	Window int
	// NATTimeout is how long a NAT router keeps the mapping of an idle stream. Zero means
	// DefaultNATTimeout. Mappings for datagrams last 30 s, or NATTimeout if that is shorter.
	NATTimeout time.Duration
	// Tune, if set, adjusts the rates, latency, jitter, loss, MTU and queue size of both radios for
	// the hop between two hosts. It has the same restrictions as Trace and must be deterministic.
	Tune func(from, to string, sender, receiver *Radio)
	// Trace, if set, is called in order with every event that the digest covers. It runs under the
	// network's lock, so it must return quickly and must not call into this package.
	Trace func(Event)
}

// Default values for Config.
const (
	DefaultRouteLag = time.Second // B.A.T.M.A.N. sends an announcement every second
	DefaultWindow   = 256 << 10   // saturates 1 Gbit/s at 2 ms, or 10 Mbit/s at 200 ms
)

// Validate returns all errors in c.
func (c Config) Validate() error {
	var errs []error
	addError := func(format string, args ...any) { errs = append(errs, fmt.Errorf("fabric: "+format, args...)) }
	if c.Routing < None || c.Routing > Star {
		addError("invalid routing %v: expected none, mesh or star", c.Routing)
	}
	if (c.Routing == Star) != (c.Hub != "") {
		addError("a hub is required for star routing, and not allowed otherwise")
	}
	if !(c.CellMetres >= 0) || math.IsInf(c.CellMetres, 0) {
		addError("invalid cell size %v m", c.CellMetres)
	}
	if c.RouteLag < 0 {
		addError("invalid routing delay %v", c.RouteLag)
	}
	if c.NATTimeout < 0 {
		addError("invalid NAT timeout %v", c.NATTimeout)
	}
	if c.Window != 0 && c.Window < maxSegment {
		addError("the TCP window must be at least %d bytes, got %d", maxSegment, c.Window)
	}
	return errors.Join(errs...)
}

// A Net is a simulated network. It is safe for concurrent use.
type Net struct {
	cfg   Config
	start time.Time

	mu              sync.Mutex // guards the fields below, and the fields of hosts and sockets
	events          priorityQueue[event]
	scheduled       uint64         // number of events so far
	alarms          []*alarm       // pending alarms, earliest last
	firedAlarms     []*alarm       // fired alarms, available for reuse
	alarmGoroutines sync.WaitGroup // one goroutine per alarm
	idle            bool           // Run is active and no event is being processed
	ended           bool           // Run has ended; no more events are processed
	hosts           []*Host        // ordered by host index
	named           map[string]*Host
	byIP            map[[4]byte]*Host
	sites           []*site                  // in creation order
	routedSites     int                      // number of sites without NAT
	routers         map[netip.Addr]*router   // by public address
	lastRouter      netip.Addr               // the public address that was assigned last
	airtime         map[uint16]time.Duration // see Traffic.Airtime
	cells           map[cellKey]*cell
	cellOrder       []*cell // cells in creation order
	faults          []*activeFault
	version         uint64        // incremented whenever an input of path computation changes
	graph           *graph        // current mesh routes, possibly stale; computed lazily
	islands         [][]int       // cached result of Islands; computed lazily
	changed         time.Duration // when graph became stale
	exactGraph      *graph        // mesh routes without RouteLag, for Reach; computed lazily
	eventLog        eventLog
	buffers         buffers
	eventCounts     [kinds]uint64
	carried         [1 << 16]uint64 // payload bytes, indexed by the lower of the two ports
}

// New returns a network without hosts. It starts no goroutines.
func New(cfg Config) (*Net, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.RouteLag = cmp.Or(cfg.RouteLag, DefaultRouteLag)
	cfg.Window = cmp.Or(cfg.Window, DefaultWindow)
	cfg.NATTimeout = cmp.Or(cfg.NATTimeout, DefaultNATTimeout)
	return &Net{
		cfg: cfg, start: time.Now(),
		named: map[string]*Host{}, byIP: map[[4]byte]*Host{}, cells: map[cellKey]*cell{},
		routers: map[netip.Addr]*router{}, lastRouter: routerSubnet.Addr(), airtime: map[uint16]time.Duration{},
		eventLog: newEventLog(cfg.Trace),
	}, nil
}

// maxHosts is the number of addresses of the form 10.0.a.b.
const maxHosts = 256 * 254

// AddHost adds a running machine at the given position. The name must be unique in the network.
// Addresses of the form 10.0.a.b are assigned sequentially.
func (n *Net) AddHost(name string, r Radio, at Point) (*Host, error) {
	if err := errors.Join(r.validate(), at.validate()); err != nil {
		return nil, fmt.Errorf("add host %q: %w", name, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case name == "" || n.named[name] != nil:
		return nil, fmt.Errorf("fabric: invalid host name %q: must be unique and not empty", name)
	case len(n.hosts) == maxHosts:
		return nil, fmt.Errorf("fabric: no address left for %q", name)
	}
	i := len(n.hosts)
	ip := [4]byte{10, 0, byte(i / 254), byte(i%254 + 1)}
	h := &Host{
		net: n, index: i, name: name, ip: net.IPv4(ip[0], ip[1], ip[2], ip[3]).To4(), backboneIP: ip,
		radio: r, at: at, running: true, powered: true, ports: newPorts(), counts: portCounts{},
	}
	h.tx.host, h.urgentTx.host = h, h
	n.hosts = append(n.hosts, h)
	n.named[name], n.byIP[ip] = h, h
	n.invalidatePaths()
	return h, nil
}

// Hosts returns all hosts, ordered by index.
func (n *Net) Hosts() []*Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.hosts)
}

// invalidatePaths marks all cached paths and routes as stale.
func (n *Net) invalidatePaths() {
	if n.graph != nil && n.graph.version == n.version {
		n.changed = n.now()
	}
	n.version++
	n.islands = nil
}

// now returns the time since the network was created.
func (n *Net) now() time.Duration { return time.Since(n.start) }

// Sockets return the operating system's errors, wrapped in a *net.OpError, so that the program
// under test cannot distinguish them from real ones.
var (
	errCrashed = fmt.Errorf("fabric: the host has crashed: %w", net.ErrClosed)
	errEnded   = fmt.Errorf("fabric: the network has shut down: %w", net.ErrClosed)

	errReset       = os.NewSyscallError("read", syscall.ECONNRESET)
	errPipe        = os.NewSyscallError("write", syscall.EPIPE)
	errTimedOut    = os.NewSyscallError("connect", syscall.ETIMEDOUT)
	errRefused     = os.NewSyscallError("connect", syscall.ECONNREFUSED)
	errInUse       = os.NewSyscallError("bind", syscall.EADDRINUSE)
	errForeign     = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	errDown        = os.NewSyscallError("socket", syscall.ENETDOWN)
	errLong        = os.NewSyscallError("sendto", syscall.EMSGSIZE)
	errNoPort      = os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	errUnspecified = errors.New("missing address")
)

// opError wraps err as package net does. Callers must not pass io.EOF, which package net does not
// wrap.
func opError(op, network string, local, remote net.Addr, err error) error {
	return &net.OpError{Op: op, Net: network, Source: local, Addr: remote, Err: err}
}
