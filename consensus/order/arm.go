package order

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// ArmFormat is the newest format of Armed and Ack this build reads and writes.
const ArmFormat = 1

// Armed is the signed request that a robot sends to the voters before it switches to a release. The
// request announces the switch, and lets the voters confirm that the robot has the newest order.
type Armed struct {
	Format     uint            `cbor:"0,keyasint"`
	Robot      member.Index    `cbor:"1,keyasint"`
	Nonce      [16]byte        `cbor:"2,keyasint"`
	Generation uint32          `cbor:"3,keyasint"`
	Index      uint64          `cbor:"4,keyasint"`
	Order      manifest.Digest `cbor:"5,keyasint"`
	Component  string          `cbor:"6,keyasint"`
	Release    manifest.Digest `cbor:"7,keyasint"`
	Empty      bool            `cbor:"8,keyasint"` // the robot runs nothing of this component yet
	// Sequence is the sequence number of the robot's last health report before the request. A later
	// report that shows the robot idle ends the grant.
	Sequence uint64 `cbor:"9,keyasint"`
}

// Ack is a voter's signed response to Armed.
type Ack struct {
	Format uint            `cbor:"0,keyasint"`
	Voter  member.Index    `cbor:"1,keyasint"`
	Armed  manifest.Digest `cbor:"2,keyasint"` // digest of the Armed envelope, which includes the nonce
	OK     bool            `cbor:"3,keyasint"`
	// Generation and Index are the newest order the voter knows.
	Generation uint32 `cbor:"4,keyasint"`
	Index      uint64 `cbor:"5,keyasint"`
	Reason     string `cbor:"6,keyasint"` // reason for a refusal; at most member.MaxReason bytes
}

// Seal puts a into an unsigned envelope.
func (a *Armed) Seal(swarm string) *envelope.Envelope {
	return envelope.New(envelope.Armed, ArmFormat, envelope.SwarmScope(swarm), a)
}

// Seal puts a into an unsigned envelope.
func (a *Ack) Seal(swarm string) *envelope.Envelope {
	return envelope.New(envelope.Ack, ArmFormat, envelope.SwarmScope(swarm), a)
}

// OpenArmed verifies and parses a request signed by robot.
func OpenArmed(data []byte, swarm string, robot envelope.Key) (*Armed, *envelope.Envelope, error) {
	e, err := envelope.Decode(data, envelope.Armed)
	if err != nil {
		return nil, nil, err
	}
	if err := e.Verify(envelope.SwarmScope(swarm), envelope.Only(robot)); err != nil {
		return nil, nil, err
	}
	var a Armed
	if err := e.Open(ArmFormat, &a); err != nil {
		return nil, nil, err
	}
	if a.Format != ArmFormat || !manifest.ValidName(a.Component) {
		return nil, nil, fmt.Errorf("%w: the request to activate has an invalid format (%d) or component name (%q)", ErrInvalid, a.Format, a.Component)
	}
	return &a, e, nil
}

// OpenAck verifies and parses voter v's response to an Armed request. The argument armed is the
// digest of that request.
func OpenAck(data []byte, swarm string, v Voter, armed manifest.Digest) (*Ack, error) {
	e, err := envelope.Decode(data, envelope.Ack)
	if err != nil {
		return nil, err
	}
	if err := e.Verify(envelope.SwarmScope(swarm), envelope.Only(v.Key)); err != nil {
		return nil, err
	}
	var a Ack
	if err := e.Open(ArmFormat, &a); err != nil {
		return nil, err
	}
	if a.Format != ArmFormat || a.Armed != armed || a.Voter != v.Member || len(a.Reason) > member.MaxReason {
		return nil, fmt.Errorf("%w: the response belongs to another request", envelope.ErrKind)
	}
	return &a, nil
}
