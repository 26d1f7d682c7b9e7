package fabric

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"maps"
	"time"
)

// A Kind is the type of an event on a packet or a stream.
type Kind uint8

// The event kinds. Their names appear at the end of each trace line.
const (
	Delivered Kind = iota // a packet reached its socket
	Lost                  // a packet was lost in transit
	NoRoute               // a packet had no route
	Blocked               // a partition or a NAT router blocked a packet
	TooLarge              // a packet exceeded the MTU
	QueueFull             // a packet was dropped at a full queue
	HostOff               // a packet's destination or a relay was powered off
	NoSocket              // no socket was bound to a packet's port
	Opened                // a stream was accepted
	Refused               // a stream was refused because no socket was listening
	Segment               // a stream segment arrived
	Retried               // a segment or a connection request was not delivered and will be retransmitted
	Ended                 // one direction of a stream was closed
	Reset                 // a reset arrived because the stream's receiver was gone
	TimedOut              // a stream or a connection attempt timed out
	kinds
)

var kindNames = [kinds]string{
	"delivered", "lost", "no route", "blocked", "too large", "queue full", "host off", "no socket",
	"opened", "refused", "segment", "retried", "ended", "reset", "timed out",
}

func (k Kind) String() string {
	if k < kinds {
		return kindNames[k]
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// An Event is one entry of the network's trace.
type Event struct {
	At               time.Duration // time since the network was created
	Kind             Kind
	From, To         int // host indexes; To is -1 if no host has the address
	FromPort, ToPort uint16
	Len              int    // payload size in bytes
	Sum              uint32 // CRC-32C of the payload
}

func (e Event) String() string {
	return fmt.Sprintf("%v %d:%d > %d:%d %d bytes %08x %v", e.At, e.From, e.FromPort, e.To, e.ToPort, e.Len, e.Sum, e.Kind)
}

// An eventLog hashes all events.
type eventLog struct {
	hash  hash.Hash
	trace func(Event)
	line  [34]byte
}

func newEventLog(trace func(Event)) eventLog { return eventLog{hash: sha256.New(), trace: trace} }

func (j *eventLog) add(e Event) {
	b := j.line[:0]
	b = binary.LittleEndian.AppendUint64(b, uint64(e.At))
	b = append(b, byte(e.Kind))
	b = binary.LittleEndian.AppendUint32(b, uint32(e.From))
	b = binary.LittleEndian.AppendUint32(b, uint32(e.To))
	b = binary.LittleEndian.AppendUint16(b, e.FromPort)
	b = binary.LittleEndian.AppendUint16(b, e.ToPort)
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Len))
	b = binary.LittleEndian.AppendUint32(b, e.Sum)
	_, _ = j.hash.Write(b) // never fails
	if j.trace != nil {
		j.trace(e)
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func sum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// Digest returns a SHA-256 hash of all events so far, in order. It covers the time, hosts, ports,
// length and checksum of every delivered or dropped packet and of every stream segment.
func (n *Net) Digest() [32]byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	return [32]byte(n.eventLog.hash.Sum(nil))
}

// A Count holds the traffic counters of one host. Bytes include the IP and transport headers, but
// not the radio's framing. Lost packets count as sent.
type Count struct {
	SentPackets, SentBytes         uint64
	ReceivedPackets, ReceivedBytes uint64
}

// HostTraffic is the traffic of one host, by port. A datagram counts under its destination port.
// Both directions of a stream count under the listener's port.
type HostTraffic struct {
	Name    string
	Ports   map[uint16]Count
	Streams int // number of open connections
}

// CellTraffic is the airtime of one cell.
type CellTraffic struct {
	Radio string        // the radio type, followed by "@" and the name of the site if there is one
	X, Y  int           // grid coordinates of the square
	Sent  time.Duration // airtime used by the hosts in this square
	Busy  time.Duration // time the channel was busy, including transmissions from neighbouring squares
}

// UplinkTraffic is the traffic on the uplink of a site, by port as in HostTraffic. Traffic that
// leaves the site counts as sent.
type UplinkTraffic struct {
	Site  string
	Ports map[uint16]Count
}

// StreamPayload returns the bytes in both directions without their headers, if all traffic that c
// counts belongs to streams. It includes retransmissions.
func (c Count) StreamPayload() uint64 {
	return c.SentBytes + c.ReceivedBytes - tcpHeader*(c.SentPackets+c.ReceivedPackets)
}

// Traffic holds the traffic statistics of the whole network.
type Traffic struct {
	Hosts   []HostTraffic   // ordered by host index
	Cells   []CellTraffic   // cells with at least one transmission, in creation order
	Events  map[Kind]uint64 // number of events of each kind
	Uplinks []UplinkTraffic // in the order of the AddSite calls
	// Airtime is the total duration of all transmissions on shared channels, by port as in
	// HostTraffic.
	Airtime map[uint16]time.Duration
}

// Traffic returns the traffic statistics so far.
func (n *Net) Traffic() Traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	t := Traffic{Events: map[Kind]uint64{}, Airtime: maps.Clone(n.airtime)}
	for _, h := range n.hosts {
		t.Hosts = append(t.Hosts, HostTraffic{h.name, h.counts.snapshot(), len(h.ports.conns)})
	}
	for _, s := range n.sites {
		if s.owner == nil {
			t.Uplinks = append(t.Uplinks, UplinkTraffic{s.Name, s.counts.snapshot()})
		}
	}
	for _, c := range n.cellOrder {
		if c.sent > 0 {
			t.Cells = append(t.Cells, CellTraffic{c.place.radio, c.place.x, c.place.y, c.sent, c.used - c.backlog(n.now())})
		}
	}
	for k, c := range n.eventCounts {
		if c > 0 {
			t.Events[Kind(k)] = c
		}
	}
	return t
}

// Happened returns the total number of events so far, a measure of the simulation's work.
func (n *Net) Happened() (all uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.eventCounts {
		all += c
	}
	return all
}

// Carried returns the total payload bytes of the traffic on a port. An event counts under the lower
// of its source and destination ports.
func (n *Net) Carried(port uint16) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.carried[port]
}

// count returns the counters of h for a port.
func (h *Host) count(port uint16) *Count { return h.counts.of(port) }

// portCounts holds traffic counters by port.
type portCounts map[uint16]*Count

func (all portCounts) of(port uint16) *Count {
	c := all[port]
	if c == nil {
		c = &Count{}
		all[port] = c
	}
	return c
}

func (all portCounts) snapshot() map[uint16]Count {
	ports := make(map[uint16]Count, len(all))
	for port, c := range all {
		ports[port] = *c
	}
	return ports
}

// meter adds a transmission on p, and its acknowledgements, to the airtime and to the counters of
// the uplinks.
func (n *Net) meter(p *path, port uint16, packets, bytes, acks int) {
	for i := range p.sends {
		n.airtime[port] += p.sends[i].work(packets+acks, bytes+acks*tcpHeader)
	}
	for _, x := range p.crossings {
		if c := x.counts.of(port); x.outward {
			c.sent(packets, bytes)
			c.received(acks, acks*tcpHeader)
		} else {
			c.received(packets, bytes)
			c.sent(acks, acks*tcpHeader)
		}
	}
}

func (c *Count) sent(packets, bytes int) {
	c.SentPackets += uint64(packets)
	c.SentBytes += uint64(bytes)
}

func (c *Count) received(packets, bytes int) {
	c.ReceivedPackets += uint64(packets)
	c.ReceivedBytes += uint64(bytes)
}
