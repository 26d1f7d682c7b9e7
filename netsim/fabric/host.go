package fabric

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"
)

// A Host is one machine. It implements the network interface that a node needs: ListenPacket,
// Listen, Dial and Host. Sockets belong to the current boot. After a Crash they fail permanently,
// and the host can open new ones after the next Start.
type Host struct {
	net   *Net
	index int
	name  string
	ip    net.IP

	// The fields below are guarded by Net.mu.
	radio   Radio
	at      Point
	powered bool // the machine is on: it relays traffic and refuses connections to closed ports
	running bool // sockets can be used
	boot    int  // number of crashes so far

	site       *site           // nil on the backbone
	ownSite    *site           // see MoveBehindNAT; created lazily
	backboneIP [4]byte         // the host's address whenever it is on the backbone
	renumbered int             // number of address changes so far
	watchers   []chan struct{} // notified of address changes, with a buffer of one; see WatchAddress

	up, down server  // the dedicated uplink and downlink; up also enforces the duty cycle
	links    []*link // indexed by destination host; created lazily
	counts   portCounts
	ports    ports
	tx       transmitter
	urgentTx transmitter // see sendQueue

	paused time.Duration // end of the current pause; zero if not paused
	held   fifo[task]    // events that arrived during the pause
}

// Name returns the host's name.
func (h *Host) Name() string { return h.name }

// Index returns the host's zero-based position in the order of AddHost calls.
func (h *Host) Index() int { return h.index }

// Radio returns the host's network interface.
func (h *Host) Radio() Radio {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.radio
}

// IP returns the host's current address.
func (h *Host) IP() string {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.ip.String()
}

// Host returns the local address at which the machine with address addr can reach this host.
func (h *Host) Host(addr string) (string, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	to, _, err := h.resolve(addr)
	if err != nil {
		return "", fmt.Errorf("find the address that leads to %s: %w", addr, err)
	}
	if to.IsLoopback() {
		return to.String(), nil
	}
	return h.ip.String(), nil
}

// Position returns the host's position.
func (h *Host) Position() Point {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.at
}

// Move changes the host's position. It panics if a coordinate is not finite.
func (h *Host) Move(to Point) {
	if err := to.validate(); err != nil {
		panic(err)
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.at != to {
		h.at = to
		h.net.invalidatePaths()
	}
}

// Crash simulates the death of the host's process. Its sockets fail permanently, queued data is
// discarded, and peers are not notified. The machine stays on, so a peer's stream is reset when its
// next segment arrives. In a mesh, the machine keeps relaying.
func (h *Host) Crash() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.crash()
}

// PowerOff crashes the host and turns the machine off until Start. Traffic sent to it is lost. A
// peer's stream is reset only when a segment reaches the host after the next Start.
func (h *Host) PowerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.powered {
		h.powered = false
		h.net.invalidatePaths()
	}
	h.crash()
}

func (h *Host) crash() {
	if !h.running {
		return
	}
	h.running = false
	h.boot++
	h.fail(errCrashed)
	h.tx.clear()
	h.urgentTx.clear()
	if h.paused != 0 {
		h.resume(h.net.now())
	}
}

// Start restarts the host, so that it can open sockets again. It has no effect on a running host.
func (h *Host) Start() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.running = true
	if !h.powered {
		h.powered = true
		h.net.invalidatePaths()
	}
}

// Running reports whether the host is running.
func (h *Host) Running() bool {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.running
}

// Pause buffers all incoming and outgoing traffic of the host for d, and then delivers it in order.
// This models a process that is temporarily too slow to handle messages, as in the experiments of
// the Lifeguard paper (arXiv 1707.00788, §V). A second call can extend a pause but not shorten it.
func (h *Host) Pause(d time.Duration) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if until := h.net.now() + d; d > 0 && h.running && until > h.paused {
		h.paused = until
		h.net.schedule(until, (*resumeTimer)(h))
	}
}

// resumeTimer is the task that ends a pause.
type resumeTimer Host

func (r *resumeTimer) run(_ *Net, now time.Duration) {
	if h := (*Host)(r); h.paused != 0 && now >= h.paused {
		h.resume(now)
	}
}

func (h *Host) resume(now time.Duration) {
	h.paused = 0
	for h.held.len() > 0 {
		t := h.held.pop()
		t.run(h.net, now)
	}
	h.urgentTx.transmit(now)
	h.tx.transmit(now)
}

// deferIfPaused queues t until the end of the current pause. It reports false if the host is not
// paused.
func (h *Host) deferIfPaused(t task) bool {
	if h.paused == 0 {
		return false
	}
	h.held.push(t)
	return true
}

// fail fails all sockets with err, in a deterministic order.
func (h *Host) fail(err error) {
	for _, port := range slices.Sorted(maps.Keys(h.ports.packets)) {
		h.ports.packets[port].fail(err)
	}
	for _, port := range slices.Sorted(maps.Keys(h.ports.streams)) {
		h.ports.streams[port].fail(err)
	}
	for _, c := range slices.Clone(h.ports.conns) {
		c.abort(err)
	}
	for _, d := range slices.Clone(h.ports.dials) {
		d.complete(nil, err)
	}
}

// ports holds the sockets of a host.
type ports struct {
	packets map[uint16]*packetConn
	streams map[uint16]*listener
	conns   []*conn // open, or still sending after Close
	dials   []*dial
	used    map[uint16]int // number of connections on each local port
	next    uint16         // start of the next search for a free port
}

// The ephemeral port range of Linux.
const firstFree, lastFree = 32768, 60999

func newPorts() ports {
	return ports{packets: map[uint16]*packetConn{}, streams: map[uint16]*listener{}, used: map[uint16]int{}, next: firstFree}
}

// pick returns the next free ephemeral port. The function taken reports whether a port is in use.
func (p *ports) pick(taken func(uint16) bool) (uint16, error) {
	for range lastFree - firstFree + 1 {
		port := p.next
		if p.next++; p.next > lastFree {
			p.next = firstFree
		}
		if !taken(port) {
			return port, nil
		}
	}
	return 0, errNoPort
}

// resolve parses "host:port", where host is a name, an IP address or empty.
func (h *Host) resolve(addr string) (net.IP, uint16, error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, 0, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return nil, 0, &net.AddrError{Err: "invalid port", Addr: text}
	}
	switch ip := net.ParseIP(host); {
	case host == "":
		return net.IPv4zero.To4(), uint16(port), nil
	case ip != nil && ip.To4() != nil:
		return ip.To4(), uint16(port), nil
	case ip != nil && ip.IsUnspecified():
		return net.IPv4zero.To4(), uint16(port), nil
	case ip != nil && ip.IsLoopback(), host == "localhost":
		return net.IPv4(127, 0, 0, 1).To4(), uint16(port), nil
	case h.net.named[host] != nil:
		return h.net.named[host].ip, uint16(port), nil
	}
	return nil, 0, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// hostAt returns the host that h reaches at ip, or nil if there is none.
func (h *Host) hostAt(ip net.IP) *Host {
	if ip.IsLoopback() || ip.IsUnspecified() {
		return h
	}
	if ip = ip.To4(); ip == nil {
		return nil
	}
	if local := h.localHosts()[[4]byte(ip)]; local != nil {
		return local
	}
	return h.net.byIP[[4]byte(ip)]
}

// bind validates a listen address, and selects an ephemeral port if its port is 0.
func (h *Host) bind(ctx context.Context, addr string, taken func(uint16) bool) (net.IP, uint16, error) {
	if err := ctx.Err(); err != nil {
		return nil, 0, err
	}
	if err := h.checkUsable(); err != nil {
		return nil, 0, err
	}
	ip, port, err := h.resolve(addr)
	switch {
	case err != nil:
		return nil, 0, err
	case h.hostAt(ip) != h:
		return nil, 0, errForeign
	case port == 0:
		port, err = h.ports.pick(taken)
		return ip, port, err
	case taken(port):
		return nil, 0, errInUse
	}
	return ip, port, nil
}

// checkUsable returns an error if the host cannot open sockets.
func (h *Host) checkUsable() error {
	if h.net.ended {
		return errEnded
	}
	if !h.running {
		return errDown
	}
	return nil
}

// Urgent opens sockets whose packets are marked as high priority, as with a DSCP of CS6. They are
// sent first on radios that support traffic classes. The marking has no other effect.
type Urgent struct{ host *Host }

// Urgent returns a view of h that opens high-priority sockets.
func (h *Host) Urgent() Urgent { return Urgent{h} }

// ListenPacket is like Host.ListenPacket, but the socket sends with high priority.
func (u Urgent) ListenPacket(ctx context.Context, addr string) (net.PacketConn, error) {
	return u.host.listenPacket(ctx, addr, true)
}

// Listen is like Host.Listen, but accepted connections send with high priority.
func (u Urgent) Listen(ctx context.Context, addr string) (net.Listener, error) {
	return u.host.listen(ctx, addr, true)
}

// Dial is like Host.Dial, but the local end sends with high priority.
func (u Urgent) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return u.host.dialAs(ctx, addr, true)
}
