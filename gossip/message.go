package gossip

import (
	"encoding/binary"
	"errors"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
)

// The kinds of payloads inside memberlist's messages. The first byte is the kind. Unknown kinds are
// counted and dropped, so new ones can be added. Numbers are big-endian or unsigned varints.
const (
	kindPointer       = 1 // user broadcast and ping ack: a pointer
	kindState         = 2 // push/pull: a pointer, then the set of departed members
	kindIdentityQuery = 3 // direct message: an identityQuery
	kindIdentityReply = 4 // direct message: an identityReply
	kindRecords       = 5 // user broadcast and stream: records of relayed members
	kindAddressReply  = 6 // direct message: an identityReply with the advertised address
)

var errMessage = errors.New("gossip: unreadable message")

// maxLeftBytes bounds the set of departed members.
const maxLeftBytes = (member.MaxMembers + 7) / 8

// A statement is the body of a kindPointer or kindState message. It holds the sender's pointer and,
// for kindState, the members that have left.
type statement struct {
	heard Heard
	left  manifest.Bitmap // kindState only
}

func (s *statement) encode(kind byte) []byte {
	b := append(make([]byte, 0, 64), kind)
	b = binary.AppendUvarint(b, uint64(s.heard.From))
	b = binary.AppendUvarint(b, uint64(s.heard.Generation))
	b = binary.AppendUvarint(b, s.heard.Index)
	b = append(b, s.heard.Digest[:]...)
	if kind == kindState {
		b = append(b, s.left.Trim()...)
	}
	return b
}

// decodeStatement parses a body of the given kind. A zero pointer means no announcement.
func decodeStatement(b []byte, kind byte) (statement, error) {
	var s statement
	if len(b) == 0 || b[0] != kind {
		return s, errMessage
	}
	b = b[1:]
	var numbers [3]uint64
	for i := range numbers {
		n, size := binary.Uvarint(b)
		if size <= 0 || (size > 1 && b[size-1] == 0) { // truncated or not canonical
			return s, errMessage
		}
		numbers[i], b = n, b[size:]
	}
	if numbers[0] >= member.MaxMembers || numbers[1] > 1<<32-1 || len(b) < manifest.DigestBytes {
		return s, errMessage
	}
	left := manifest.Bitmap(b[manifest.DigestBytes:])
	if len(left) > maxLeftBytes || (kind != kindState && len(left) > 0) || len(left.Trim()) != len(left) {
		return s, errMessage
	}
	s.heard.From = member.Index(numbers[0])
	s.heard.Pointer.Pointer = order.Pointer{Generation: uint32(numbers[1]), Index: numbers[2]}
	copy(s.heard.Digest[:], b)
	if len(left) > 0 {
		s.left = left.Clone()
	}
	return s, nil
}

// An identityQuery requests the instance ID of the member at an address; see conflicts.go.
type identityQuery struct {
	nonce uint64
	reply string // host:port for the reply
}

func (a identityQuery) encode() []byte {
	b := append(make([]byte, 0, 32), kindIdentityQuery)
	b = binary.BigEndian.AppendUint64(b, a.nonce)
	return append(b, a.reply...)
}

func decodeIdentityQuery(b []byte) (identityQuery, error) {
	if len(b) < 10 || len(b) > 9+64 || b[0] != kindIdentityQuery {
		return identityQuery{}, errMessage
	}
	a := identityQuery{nonce: binary.BigEndian.Uint64(b[1:]), reply: string(b[9:])}
	if _, err := parseAddrPort(a.reply); err != nil {
		return identityQuery{}, errMessage
	}
	return a, nil
}

// An identityReply carries the responding member's index and instance ID.
type identityReply struct {
	nonce    uint64
	instance uint64 // random, new for each Membership
	from     member.Index
	address  string // the member's advertised host:port; only in kindAddressReply
}

func (a identityReply) encode() []byte {
	b := append(make([]byte, 0, 20), kindIdentityReply)
	if a.address != "" {
		b[0] = kindAddressReply
	}
	b = binary.BigEndian.AppendUint64(b, a.nonce)
	b = binary.BigEndian.AppendUint64(b, a.instance)
	return append(binary.BigEndian.AppendUint16(b, uint16(a.from)), a.address...)
}

func decodeIdentityReply(b []byte) (identityReply, error) {
	if len(b) < 19 || len(b) > 19+64 {
		return identityReply{}, errMessage
	}
	_, err := parseAddrPort(string(b[19:]))
	if !(b[0] == kindIdentityReply && len(b) == 19 || b[0] == kindAddressReply && err == nil) {
		return identityReply{}, errMessage
	}
	return identityReply{
		nonce:    binary.BigEndian.Uint64(b[1:]),
		instance: binary.BigEndian.Uint64(b[9:]),
		from:     member.Index(binary.BigEndian.Uint16(b[17:])),
		address:  string(b[19:]),
	}, nil
}
