package model

import "github.com/starling-swarm/starling/gossip/member"

// A Delivery is the result of checking whether members can download images from this node.
type Delivery struct {
	Schema string `json:"schema"`
	// Problem explains why none of the checked members can download from this node. It is absent if
	// one can, and if no member is online or responds.
	Problem string `json:"problem,omitempty"`
}

// SetEngine records the result of install.CheckEngine. A missing engine is an error only if it is needed.
func (m *CheckupMachine) SetEngine(name string, err error) {
	if m.Engine = name; err != nil && (name != "" || m.EngineNeeded) {
		m.EngineError = err.Error()
	}
}

// A Checkup holds the measurements of one node.
type Checkup struct {
	Schema string        `json:"schema"`
	Self   CheckupMember `json:"self"`
	// Others is the number of other members, including those that were not checked.
	Others int `json:"others"`
	// Paths has one entry for each checked member, sorted by name.
	Paths []CheckupPath `json:"paths"`
}

// A CheckupMember describes one end of a path.
type CheckupMember struct {
	ID   member.ID `json:"id"`
	Role string    `json:"role"`
	// Host is the advertised IP address. It is empty if no address is known.
	Host string `json:"host"`
	// Outside lists the addresses at which the member may be reachable from outside its site.
	Outside     []string `json:"outside_addresses,omitempty"`
	GossipPort  uint16   `json:"gossip_port"`
	BulkPort    uint16   `json:"bulk_port"`
	ControlPort uint16   `json:"control_port"`

	Online bool `json:"online"`
	Voter  bool `json:"voter"`
	// Relayed is set for a member that connects through the members in Relays, because it is
	// outbound-only or its link is Metered.
	Relayed bool        `json:"relayed"`
	Metered bool        `json:"metered"`
	Relays  []member.ID `json:"relays,omitempty"`
	// RelayProblem explains why this node has no relay, although it needs one.
	RelayProblem string `json:"relay_problem,omitempty"`
	// UnconnectedVoters lists the online voters to which this voter has no direct connection.
	UnconnectedVoters []member.ID `json:"unconnected_voters,omitempty"`
	// Machine is present for this node. An operator's node also gets it from a member that it names.
	Machine *CheckupMachine `json:"machine,omitempty"`
}

// A CheckupPath holds the measurements between this node and another member.
type CheckupPath struct {
	Peer CheckupMember `json:"peer"`
	// Request is the result of a request to the peer, by any route: "unsupported" for an older
	// version, "rate_limited", or one of the results of a port.
	Request CheckupResult `json:"request,omitempty"`
	// Outbound is measured by this node towards the peer, and Inbound by the peer towards this node.
	Outbound CheckupPorts `json:"outbound"`
	Inbound  CheckupPorts `json:"inbound"`
	// Dialed reports that the peer has opened one of its current connections to this node.
	Dialed bool `json:"dialed"`
	// NATAddress is the address from which the peer sees this node connect, if this machine does not have it.
	NATAddress string `json:"nat_address,omitempty"`
	// ExcludedHere and ExcludedThere report that transfer.interfaces forbids images on this path.
	ExcludedHere  bool `json:"excluded_here"`
	ExcludedThere bool `json:"excluded_there"`

	Link Link `json:"link"`
	// PingLoss is the share of gossip pings without a response, from 0 to 1.
	PingLoss *float64 `json:"ping_loss,omitempty"`
	// ClockOffsetMillis is by how many milliseconds the peer's clock is at least ahead, or behind if negative.
	ClockOffsetMillis *int64 `json:"clock_offset_ms,omitempty"`
}

// CheckupPorts holds the results of probes in one direction: "ok", "timeout", "refused", "no_route", or
// "wrong_key" if another node responds. A result is absent if it was not checked.
type CheckupPorts struct {
	GossipUDP CheckupResult `json:"gossip_udp,omitempty" cbor:"0,keyasint"`
	GossipTCP CheckupResult `json:"gossip_tcp,omitempty" cbor:"1,keyasint"`
	Bulk      CheckupResult `json:"bulk,omitempty" cbor:"2,keyasint"`
	Control   CheckupResult `json:"control,omitempty" cbor:"3,keyasint"`
	Freeze    CheckupResult `json:"freeze,omitempty" cbor:"4,keyasint"`
	// FullPackets is "timeout" if the path silently drops packets of more than about MaxPacketBytes.
	FullPackets    CheckupResult `json:"full_packets,omitempty" cbor:"5,keyasint"`
	MaxPacketBytes uint16        `json:"max_packet_bytes,omitempty" cbor:"6,keyasint"`
}

// A CheckupMachine is the state of a member's clock, disk and container engine.
type CheckupMachine struct {
	// ClockSynchronized is absent if the machine does not check its clock.
	ClockSynchronized *bool `json:"clock_synchronized,omitempty" cbor:"0,keyasint"`
	// FreeBytes is the free space for the state directory, of which images may not use ReserveBytes.
	FreeBytes    int64 `json:"free_bytes" cbor:"1,keyasint"`
	ReserveBytes int64 `json:"reserve_bytes" cbor:"2,keyasint"`
	// LackBytes must be freed before the machine can download a release as large as the current one.
	LackBytes int64 `json:"lack_bytes" cbor:"3,keyasint"`
	// DiskError explains why the disk cannot be written or measured.
	DiskError string `json:"disk_error,omitempty" cbor:"4,keyasint"`
	// Engine is the installed container engine, and EngineError explains why it does not work.
	Engine      string `json:"engine,omitempty" cbor:"5,keyasint"`
	EngineError string `json:"engine_error,omitempty" cbor:"6,keyasint"`
	// EngineNeeded reports that a current release for this machine consists of containers.
	EngineNeeded bool `json:"engine_needed" cbor:"7,keyasint"`
}

// A CheckupResult is the outcome of a probe or a request. It is empty if nothing was checked.
type CheckupResult string

// The results. CheckupUnsupported and CheckupRateLimited apply only to requests.
const (
	CheckupOK          CheckupResult = "ok"
	CheckupTimeout     CheckupResult = "timeout"
	CheckupRefused     CheckupResult = "refused"
	CheckupNoRoute     CheckupResult = "no_route"
	CheckupWrongKey    CheckupResult = "wrong_key"
	CheckupUnsupported CheckupResult = "unsupported"
	CheckupRateLimited CheckupResult = "rate_limited"
)

// Failed reports whether r shows that the other end is unreachable.
func (r CheckupResult) Failed() bool {
	return r == CheckupTimeout || r == CheckupRefused || r == CheckupNoRoute || r == CheckupWrongKey
}
