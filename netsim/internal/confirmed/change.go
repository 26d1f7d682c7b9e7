package confirmed

import (
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Kind is a kind of change.
type Kind uint8

// The kinds. All but Admission and Label are refusals.
const (
	Admission  Kind = iota // of the member with Key
	Label                  // Name=Value on the member with Key; an empty Value removes the label
	Revocation             // of the member with Key
	KeyRemoval             // of Key from all roles
	Theft                  // a KeyRemoval that also refuses every release that Key has signed
	Withdrawal             // of Release
	Rollback               // of Release
)

// A Change is the effect of one command.
type Change struct {
	Kind        Kind
	Key         envelope.Key
	Name, Value string
	Release     manifest.Ref

	Subject string         // the name of the member, of the key's holder, or of the release
	By      string         // the operator's machine
	Signers []envelope.Key // the operator keys on whose authority the change rests

	applied map[string]bool // the machines that have ever applied it; guarded by Model.mu, like the next two
	binding bool            // its command has succeeded, and no later command has ended it
	ended   bool
}

// State is what one machine enforces at one moment.
type State interface {
	// Name returns the name of the machine.
	Name() string
	// HasMember reports whether the machine accepts a member, and HasRevoked whether it lists the member as
	// revoked. Both are false for an unknown member.
	HasMember(member envelope.Key) bool
	HasRevoked(member envelope.Key) bool
	// Label returns the value of a member's label, or "".
	Label(member envelope.Key, name string) string
	// HasKey reports whether a key has a role, and HadKey whether it is known but has none.
	HasKey(key envelope.Key) bool
	HadKey(key envelope.Key) bool
	// Refuses reports whether the machine lists a release as blocked or withdrawn.
	Refuses(release manifest.Ref) bool
	// Uses reports whether the machine runs a release or offers it to robots, and does not refuse it.
	Uses(release manifest.Ref) bool
}

// String describes the change, for example "the revocation of r2 by laptop".
func (c *Change) String() string {
	what := map[Kind]string{
		Admission: "the admission", Label: "the label " + c.Name + "=" + c.Value, Revocation: "the revocation",
		KeyRemoval: "the removal of the key", Theft: "the removal of the stolen release key", Withdrawal: "the withdrawal", Rollback: "the rollback",
	}
	return what[c.Kind] + " of " + c.Subject + " by " + c.By
}

func (c *Change) isRefusal() bool { return c.Kind != Admission && c.Kind != Label }

func (c *Change) setsLabelOf(other *Change) bool {
	return c.Kind == Label && c.Key == other.Key && c.Name == other.Name
}

func (c *Change) isAppliedOn(s State) bool {
	switch c.Kind {
	case Admission:
		return s.HasMember(c.Key)
	case Label:
		return s.HasMember(c.Key) && s.Label(c.Key, c.Name) == c.Value
	case Revocation:
		return s.HasRevoked(c.Key)
	case KeyRemoval, Theft:
		return s.HadKey(c.Key)
	}
	return s.Refuses(c.Release)
}

// acceptedBy reports whether a machine accepts the member or the key that c refuses.
func (c *Change) acceptedBy(s State) bool {
	switch c.Kind {
	case Revocation:
		return s.HasMember(c.Key)
	case KeyRemoval, Theft:
		return s.HasKey(c.Key)
	}
	return false
}
