package gossip

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/gossip/member"
)

// MaxRelays is the number of relays that a relayed member uses at a time.
const MaxRelays = 2

// noRelay marks an unused entry of record.Relays.
const noRelay member.Index = member.MaxMembers

// The types in this file are wire formats. Package binary encodes their fields in order, big-endian.

// An endpoint is a member's gossip address and metadata.
type endpoint struct {
	Index member.Index
	IP    [16]byte
	Port  uint16
	Meta  [metaBytes]byte
}

func endpointOf(m Member) endpoint {
	ip, _ := netip.ParseAddr(m.Host) // every Member has a valid address
	return endpoint{m.Index, ip.As16(), m.Port, [metaBytes]byte(m.Meta.Encode())}
}

func (e endpoint) valid() bool {
	ip := netip.AddrFrom16(e.IP).Unmap()
	_, err := DecodeMeta(e.Meta[:])
	return err == nil && e.Index < member.MaxMembers && !ip.IsUnspecified() && !ip.IsMulticast() && e.Port != 0
}

// member converts a valid endpoint.
func (e endpoint) member(s State) Member {
	meta, _ := DecodeMeta(e.Meta[:])
	return Member{Index: e.Index, Host: netip.AddrFrom16(e.IP).Unmap().String(), Port: e.Port, State: s, Meta: meta}
}

func (e endpoint) leaving() bool { return e.member(Alive).Meta.Flags&FlagLeaving != 0 }

// A row is a relay's view of a member that takes part in memberlist.
type row struct {
	Endpoint endpoint
	State    State
}

func (r row) valid() bool { return r.Endpoint.valid() && r.State <= Left }

// A record describes a relayed member. The member is online while one of its relays is.
//
// The member writes its record, with a higher Version after each change. A relay that loses the member
// only removes itself from Relays. Records therefore merge to the same result in any order.
type record struct {
	Endpoint endpoint
	Instance uint32 // random for each run of the member; reveals a clone
	Version  uint32
	Relays   [MaxRelays]member.Index
	Metered  bool
}

func (r record) valid() bool {
	return r.Endpoint.valid() && !slices.ContainsFunc(r.Relays[:], func(i member.Index) bool { return i > noRelay || i == r.Endpoint.Index })
}

func (r record) hasRelay() bool {
	return slices.ContainsFunc(r.Relays[:], func(i member.Index) bool { return i != noRelay })
}

func (r record) without(relay member.Index) record {
	for slot, i := range r.Relays {
		if i == relay {
			r.Relays[slot] = noRelay
		}
	}
	return r
}

// merge combines two records of one member. Versions wrap around (RFC 1982), so that the member can
// always supersede a forged record.
func (r record) merge(other record) record {
	switch ahead := int32(other.Version - r.Version); {
	case ahead < 0:
		return r
	case ahead > 0:
		return other
	case other.Instance > r.Instance: // two runs have chosen the same version
		return other
	case other.Instance < r.Instance:
		return r
	}
	for slot, i := range other.Relays {
		if i == noRelay {
			r.Relays[slot] = noRelay
		}
	}
	return r
}

func encodeRecords(records ...record) []byte {
	b, _ := binary.Append([]byte{kindRecords}, binary.BigEndian, records) // fails only for types without a fixed size
	return b
}

func decodeRecords(b []byte) ([]record, error) {
	size := binary.Size(record{})
	if len(b) == 0 || b[0] != kindRecords || (len(b)-1)%size != 0 || len(b)/size > member.MaxMembers {
		return nil, errMessage
	}
	records := make([]record, (len(b)-1)/size)
	if _, err := binary.Decode(b[1:], binary.BigEndian, records); err != nil || !allValid(records) {
		return nil, errMessage
	}
	return records, nil
}

func allValid[T interface{ valid() bool }](all []T) bool {
	return !slices.ContainsFunc(all, func(v T) bool { return !v.valid() })
}
