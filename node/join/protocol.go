package join

import (
	"crypto/hmac"
	"crypto/rand"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

const (
	// ProtocolFormat is the newest format of Request and Reply.
	ProtocolFormat = 1
	// MaxRequestBytes bounds a Request, MaxReplyBytes a Reply.
	MaxRequestBytes = 1 << 10
	MaxReplyBytes   = 1 << 10
)

// A Request is what a robot sends to the operator's node.
type Request struct {
	Format   uint     `cbor:"0,keyasint"`
	Invite   string   `cbor:"1,keyasint"` // the invite's ID
	Name     string   `cbor:"2,keyasint"` // the requested name
	Platform string   `cbor:"3,keyasint"` // "linux/arm64"
	Level    uint     `cbor:"4,keyasint"` // newest feature level it can read
	Nonce    [16]byte `cbor:"5,keyasint"`
	Proof    []byte   `cbor:"6,keyasint"` // HMAC-SHA-256 under the invite's token
}

// A Refusal is the reason why a robot was not admitted.
type Refusal uint8

// The reasons for refusing a join request. None means that the robot was admitted.
const (
	None      Refusal = 0
	Unknown   Refusal = 1 // no such invite, or a wrong proof; deliberately indistinguishable
	ExpiredAt Refusal = 2
	UsedUp    Refusal = 3
	KeyInUse  Refusal = 4 // the key is revoked or in use, possibly by a cloned SD card
	Full      Refusal = 5 // the roster is full
	Wait      Refusal = 6 // admitted, but the swarm does not have the new roster yet; retry
	// Withdrawn is used only in the book and never sent; see Sent.
	Withdrawn Refusal = 7
	// TooOld means that the robot's build cannot read the roster. Builds that do not know this code
	// advise an update.
	TooOld Refusal = 8
)

// Sent returns the refusal to put in a Reply. A withdrawn invite is reported as expired, which
// robots of every version understand.
func (r Refusal) Sent() Refusal {
	if r == Withdrawn {
		return ExpiredAt
	}
	return r
}

// Text explains the refusal, and what to do about it unless that is to get a new invite.
func (r Refusal) Text() string {
	switch r {
	case None:
		return "accepted"
	case Unknown:
		return "the operator's node does not recognize the invite"
	case ExpiredAt, Withdrawn:
		return "the invite has expired or was canceled"
	case UsedUp:
		return "the invite has been used up"
	case KeyInUse:
		return "this robot's key is revoked or in use by another robot (a cloned SD card?); to join as a new member, run the command again with --rejoin"
	case Full:
		return "the member list is full; to remove revoked members from it, run on the operator's laptop: starling bootstrap --renew"
	case Wait:
		return legacy.JoinAwaitsQuorumText
	}
	return fmt.Sprintf("refused with code %d; update Starling", uint8(r))
}

// A Reply is the response to a Request. The robot then fetches the roster, trust metadata and
// orders with MetaProtocol, which it may use as soon as it is in the roster.
type Reply struct {
	Format  uint         `cbor:"0,keyasint"`
	Refusal Refusal      `cbor:"1,keyasint"`
	Index   member.Index `cbor:"2,keyasint"`
	ID      member.ID    `cbor:"3,keyasint"`
	// Roster is the digest of the roster envelope that includes the robot.
	Roster manifest.Digest `cbor:"4,keyasint"`
}

// Request returns the robot's join request, with a fresh nonce.
func (i *Invite) Request(robot envelope.Key, name, platform string, level uint) (*Request, error) {
	r := &Request{Format: ProtocolFormat, Invite: i.ID, Name: name, Platform: platform, Level: level}
	rand.Read(r.Nonce[:])
	r.Proof = i.proof(r, robot)
	return r, nil
}

// Proves reports whether r proves that the robot with this key has the invite's token.
func (i *Invite) Proves(r *Request, robot envelope.Key) bool {
	return hmac.Equal(i.proof(r, robot), r.Proof)
}

// Encode returns the request's bytes.
func (r *Request) Encode() []byte { return canonical.Encode(r) }

// DecodeRequest parses a request without verifying it.
func DecodeRequest(data []byte) (*Request, error) {
	var r Request
	if err := canonical.DecodeFormat(data, MaxRequestBytes, "join request", ProtocolFormat, &r); err != nil {
		return nil, err
	}
	if len(r.Invite) > 32 || len(r.Name) > 32 || len(r.Platform) > 32 || len(r.Proof) != 32 {
		return nil, fmt.Errorf("join request: %w: a field is too long", canonical.ErrMalformed)
	}
	return &r, nil
}

// Encode returns the reply's bytes.
func (r *Reply) Encode() []byte { return canonical.Encode(r) }

// DecodeReply parses a reply.
func DecodeReply(data []byte) (*Reply, error) {
	var r Reply
	if err := canonical.DecodeFormat(data, MaxReplyBytes, "join reply", ProtocolFormat, &r); err != nil {
		return nil, err
	}
	return &r, nil
}
