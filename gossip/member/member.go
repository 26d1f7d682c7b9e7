// Package member defines the members of a swarm and their health reports.
//
// A Roster, signed by the operator, lists every robot with its key and labels. A robot's Index
// is stable within a generation, so sets of robots are bitmaps. A Health report, signed by the
// robot, gives its update progress and health. A Table stores the newest reports.
package member

import (
	"errors"
	"fmt"
	"sort"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// RosterFormat is the newest roster format this build reads and writes.
	RosterFormat = 1
	// MaxMembers bounds a roster.
	MaxMembers = 1024
	// MaxLabels bounds the labels of one member. Builds below feature level 8 also count its pins.
	MaxLabels = 8
	// MaxLabelBytes bounds the value of a label.
	MaxLabelBytes = 64
	// MaxSwarmBytes bounds a swarm's id.
	MaxSwarmBytes = 32
	// PlatformLabel is the label that a robot reports itself, with a value such as "linux/arm64".
	PlatformLabel = "platform"
	// PartOfLabel names the robot of a computer, if that robot has several.
	PartOfLabel = "part-of"
)

// ErrInvalid is wrapped by every error from Roster.Check and Health.Check.
var ErrInvalid = errors.New("member: invalid")

// An ID is a robot's name, unique in its swarm: 1 to 32 of a-z 0-9 . - _
type ID string

// An Index is a member's position in the roster, starting at 0.
type Index uint16

// A Set is a set of members by Index.
type Set = manifest.Bitmap

// Robot returns a key that is equal for the computers of one robot, and otherwise unique. See PartOfLabel.
func (m *Member) Robot() string {
	if robot := m.Labels[PartOfLabel]; robot != "" {
		return PartOfLabel + "=" + robot
	}
	return string(m.ID)
}

// A Role is the function of a member in the swarm.
type Role uint8

// The roles of members.
const (
	Robot    Role = 0 // runs programs; may be a voter
	Operator Role = 1 // an operator's laptop: seeds images, runs no programs
	Base     Role = 2 // a base station: seeds and relays, may be a voter, runs no programs
)

// String is "robot", "operator" or "base".
func (r Role) String() string { return human.Enum(r, "role", "robot", "operator", "base") }

// A Member is one entry of the roster.
type Member struct {
	Index    Index             `cbor:"0,keyasint" json:"index"`
	ID       ID                `cbor:"1,keyasint" json:"id"`
	Key      envelope.Key      `cbor:"2,keyasint" json:"key"`
	Role     Role              `cbor:"3,keyasint" json:"role"`
	Labels   map[string]string `cbor:"4,keyasint" json:"labels"`    // from the invite or the operator, "platform" from the robot at join
	NoVote   bool              `cbor:"5,keyasint" json:"no_vote"`   // never becomes a voter
	Revoked  bool              `cbor:"6,keyasint" json:"revoked"`   // its key is not accepted
	JoinedAt uint64            `cbor:"7,keyasint" json:"joined_at"` // roster epoch in which it joined
}

// A Roster lists the members of a swarm. It is signed by the roster role.
type Roster struct {
	Format   uint            `cbor:"0,keyasint" json:"format"`
	Swarm    string          `cbor:"1,keyasint" json:"swarm"`
	Epoch    uint64          `cbor:"2,keyasint" json:"epoch"`    // starts at 1 and increases by one
	Previous manifest.Digest `cbor:"3,keyasint" json:"previous"` // of the envelope with Epoch-1; zero for the first
	// GossipKey is the number of the newest gossip key. The key itself is distributed only through
	// the join and meta protocols.
	GossipKey uint32   `cbor:"4,keyasint" json:"gossip_key"`
	Members   []Member `cbor:"5,keyasint" json:"members"` // indexed by Index
	// GossipProof is the digest of the newest gossip key, so that a key from any peer can be
	// verified.
	GossipProof manifest.Digest `cbor:"6,keyasint" json:"gossip_proof"`
}

// Check returns the first problem that makes r invalid. Errors wrap ErrInvalid.
func (r *Roster) Check() error {
	if r.Format != RosterFormat || r.Swarm == "" || len(r.Swarm) > MaxSwarmBytes || r.Epoch == 0 {
		return fmt.Errorf("%w member list: format %d, swarm %q, epoch %d", ErrInvalid, r.Format, r.Swarm, r.Epoch)
	}
	if len(r.Members) > MaxMembers {
		return fmt.Errorf("%w member list: %d members, the limit is %d", ErrInvalid, len(r.Members), MaxMembers)
	}
	ids, keys := map[ID]bool{}, map[envelope.Key]bool{}
	for i, m := range r.Members {
		labels := CountLabels(m.Labels)
		switch {
		case int(m.Index) != i:
			return fmt.Errorf("%w member list: member %d is at the wrong position (%d)", ErrInvalid, m.Index, i)
		case !manifest.ValidName(string(m.ID)) || m.Role > Base || m.Key.IsZero():
			return fmt.Errorf("%w member list: member %d has an invalid name, role or key", ErrInvalid, i)
		case ids[m.ID] || keys[m.Key]:
			return fmt.Errorf("%w member list: %s or its key is listed twice", ErrInvalid, m.ID)
		case labels > MaxLabels:
			return fmt.Errorf("%w member list: %s has %d labels, the limit is %d", ErrInvalid, m.ID, labels, MaxLabels)
		}
		for k, v := range m.Labels {
			if !manifest.ValidName(k) || v == "" || len(v) > MaxLabelBytes {
				return fmt.Errorf("%w member list: %s has the invalid label %s=%q: expected a key of 1 to 32 characters (a-z 0-9 . - _) and a value of 1 to 64 bytes", ErrInvalid, m.ID, k, v)
			}
		}
		ids[m.ID], keys[m.Key] = true, true
	}
	return nil
}

// OpenRoster parses a roster, and verifies that it belongs to the given swarm and is signed by the
// given keys.
func OpenRoster(data []byte, swarm string, keys envelope.Keys) (*Roster, *envelope.Envelope, error) {
	e, err := envelope.Decode(data, envelope.Roster)
	if err != nil {
		return nil, nil, err
	}
	if err := e.Verify(envelope.SwarmScope(swarm), keys); err != nil {
		return nil, nil, err
	}
	var r Roster
	if err := e.Open(RosterFormat, &r); err != nil {
		return nil, nil, err
	}
	if err := r.Check(); err != nil {
		return nil, nil, err
	}
	if r.Swarm != swarm {
		return nil, nil, fmt.Errorf("%w member list: the list is for swarm %q, but it was signed for swarm %q", ErrInvalid, r.Swarm, swarm)
	}
	return &r, e, nil
}

// ByKey returns the unrevoked member with key k, or nil.
func (r *Roster) ByKey(k envelope.Key) *Member {
	return lists.FirstPointer(r.Members, func(m Member) bool { return m.Key == k && !m.Revoked })
}

// ByID returns the unrevoked member named id, or nil.
func (r *Roster) ByID(id ID) *Member {
	return lists.FirstPointer(r.Members, func(m Member) bool { return m.ID == id && !m.Revoked })
}

// At returns the unrevoked member with index i, or nil.
func (r *Roster) At(i Index) *Member {
	if int(i) >= len(r.Members) || r.Members[i].Revoked {
		return nil
	}
	return &r.Members[i]
}

// Robots returns the unrevoked members with role Robot, sorted by Index.
func (r *Roster) Robots() []Member {
	return lists.Filter(r.Members, func(m Member) bool { return m.Role == Robot && !m.Revoked })
}

// Names returns the sorted IDs of the members in s, for display.
func (r *Roster) Names(s Set) []string {
	var out []string
	for _, i := range s.All() {
		if i < len(r.Members) {
			out = append(out, string(r.Members[i].ID))
		} else {
			out = append(out, fmt.Sprintf("#%d", i))
		}
	}
	sort.Strings(out)
	return out
}
