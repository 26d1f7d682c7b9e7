package fleetconfig

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/gossip/member"
)

// ErrNotRecipient means that a secret is not encrypted to the given key.
var ErrNotRecipient = errors.New("the secret is not encrypted to this key")

// A Secret is an encrypted value. Both ciphertexts are age files for ssh-ed25519 recipients.
type Secret struct {
	// ID is random, and identifies the value. It does not change when the value is encrypted again.
	ID        string `json:"id"`
	ForOwners []byte `json:"for_owners"`
	// ForRobots is encrypted to the robots that use the value. It is empty if there are none.
	ForRobots []byte `json:"for_robots,omitempty"`
	// Holders are the robots to which this or an earlier document has given the value, without their
	// labels. It is nil until the document is sealed.
	Holders []Robot `json:"holders"`
}

// NewSecret encrypts a value to the owners' keys.
func NewSecret(value string, owners []envelope.Key) (*Secret, error) {
	if err := checkValue(value); err != nil {
		return nil, err
	}
	data, err := encrypt(value, owners)
	if err != nil {
		return nil, err
	}
	return &Secret{ID: strings.ToLower(rand.Text()[:12]), ForOwners: data}, nil
}

// Open decrypts the value with the key of a robot or an owner. The error is ErrNotRecipient for any
// other key.
func (s *Secret) Open(key ed25519.PrivateKey) (string, error) {
	id, err := agessh.NewEd25519Identity(key)
	if err != nil {
		return "", err
	}
	for _, data := range [][]byte{s.ForOwners, s.ForRobots} {
		if len(data) == 0 {
			continue
		}
		in, err := age.Decrypt(bytes.NewReader(data), id)
		if _, other := errors.AsType[*age.NoIdentityMatchError](err); other {
			continue
		}
		var value []byte
		if err == nil {
			value, err = io.ReadAll(io.LimitReader(in, MaxValueBytes+1))
		}
		if err = cmp.Or(err, checkValue(string(value))); err != nil {
			return "", fmt.Errorf("the encrypted secret is damaged: %w", err)
		}
		return string(value), nil
	}
	return "", ErrNotRecipient
}

func encrypt(value string, to []envelope.Key) ([]byte, error) {
	recipients := make([]age.Recipient, len(to))
	for i, key := range to {
		public, err := ssh.NewPublicKey(ed25519.PublicKey(key[:]))
		if err == nil {
			//lint:ignore SA1019 Released secrets are encrypted to the Ed25519 keys of members, which have no other key.
			recipients[i], err = agessh.NewEd25519Recipient(public)
		}
		if err != nil {
			return nil, fmt.Errorf("encrypt to key %s: %w", key.Short(), err)
		}
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, recipients...)
	if err == nil {
		_, err = io.WriteString(w, value)
		err = errors.Join(err, w.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("encrypt the secret: %w", err)
	}
	return out.Bytes(), nil
}

// Seal encrypts each secret to exactly the robots that use it. The function open returns a secret's
// value, normally with [Secret.Open] and an owner's key. Seal copies the holders of unchanged secrets
// from the earlier documents, which may be nil.
//
// If open returns [ErrNotRecipient], Seal reuses the ciphertext of an earlier document that all users of
// the secret can decrypt. It fails if there is none. Errors are of type [*EntryError].
func (d *Document) Seal(open func(*Secret) (string, error), earlier ...*Document) error {
	users, copies := d.users(), sync.OnceValue(func() sealedCopies { return sealedCopiesOf(earlier) })
	for i := range d.Entries {
		e := &d.Entries[i]
		if e.Secret == nil {
			continue
		}
		s := &Secret{ID: e.Secret.ID, ForOwners: e.Secret.ForOwners, Holders: holders(e.Secret.ID, users[e], earlier)}
		var keys []envelope.Key
		for _, r := range users[e] {
			keys = append(keys, r.Key)
		}
		value, err := open(e.Secret)
		if err == nil && len(keys) > 0 {
			s.ForRobots, err = encrypt(value, keys)
		} else if errors.Is(err, ErrNotRecipient) {
			if data, ok := copies().find(e.Secret, users[e]); ok {
				s.ForRobots, err = data, nil
			}
		}
		if err != nil {
			return &EntryError{i, fmt.Errorf("%s: %w", e.Name, err)}
		}
		e.Secret = s
	}
	return nil
}

// secretsOf returns the secret entries that win for any program of the robot.
func (d *Document) secretsOf(r Robot, components []string) (out []*Entry) {
	for _, component := range components {
		entries, _ := d.Resolve(r, component) // a robot with conflicting labels uses no entry
		for _, e := range entries {
			if e.Secret != nil && !slices.Contains(out, e) {
				out = append(out, e)
			}
		}
	}
	return out
}

// holders returns the users of a secret, followed by its other holders in earlier documents.
func holders(id string, users []Robot, earlier []*Document) []Robot {
	all := users
	for _, d := range earlier {
		for i := 0; d != nil && i < len(d.Entries); i++ {
			if s := d.Entries[i].Secret; s != nil && s.ID == id {
				all = slices.Concat(all, s.Holders)
			}
		}
	}
	out, seen := []Robot{}, map[envelope.Key]bool{}
	for _, r := range all {
		if !seen[r.Key] {
			out, seen[r.Key] = append(out, r), true
		}
	}
	return out
}

// Retired returns the sorted names of the secrets whose values in one document are no longer in a later
// one, because they were rotated or removed. Either document may be nil.
func Retired(earlier, later *Document) (names []string) {
	kept := map[string]bool{}
	for i := 0; later != nil && i < len(later.Entries); i++ {
		if e := later.Entries[i]; e.Secret != nil {
			kept[e.Secret.ID] = true
		}
	}
	for i := 0; earlier != nil && i < len(earlier.Entries); i++ {
		if e := earlier.Entries[i]; e.Secret != nil && !kept[e.Secret.ID] {
			names = append(names, e.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// A StaleSecret is a secret that needs an owner's attention, because the swarm's members have changed.
type StaleSecret struct {
	Entry *Entry
	// Missing names the robots that should have the secret but cannot decrypt it. Seal it again.
	Missing []string
	// Exposed names the robots that have received the secret and are no longer members. Rotate it.
	Exposed []string
}

// Review is [Document.StaleSecrets] for the robots of a roster. It gives exposed computers their current
// names, because a replacement takes over the name that the document has recorded.
func (d *Document) Review(roster *member.Roster) []StaleSecret {
	former := map[envelope.Key]string{}
	for _, m := range roster.Members {
		if m.Revoked {
			former[m.Key] = string(m.ID)
		}
	}
	return d.staleSecrets(roster.Robots(), former)
}

// StaleSecrets compares the recipients of each secret with the swarm's current robots.
func (d *Document) StaleSecrets(robots []member.Member) (out []StaleSecret) {
	return d.staleSecrets(robots, nil)
}

func (d *Document) staleSecrets(robots []member.Member, names map[envelope.Key]string) (out []StaleSecret) {
	if d == nil {
		return nil
	}
	members, missing, components := map[envelope.Key]bool{}, map[*Entry][]string{}, d.components()
	for i := range robots {
		m := &robots[i]
		var has []*Entry
		if r, recorded := d.Robot(m); recorded {
			has = d.secretsOf(r, components)
		}
		for _, e := range d.secretsOf(RobotOf(m), components) {
			if !slices.Contains(has, e) {
				missing[e] = append(missing[e], string(m.ID))
			}
		}
		members[m.Key] = true
	}
	for i := range d.Entries {
		s := StaleSecret{Entry: &d.Entries[i], Missing: missing[&d.Entries[i]]}
		if s.Entry.Secret == nil {
			continue
		}
		for _, r := range s.Entry.Secret.Holders {
			if !members[r.Key] {
				s.Exposed = append(s.Exposed, cmp.Or(names[r.Key], r.Name))
			}
		}
		if len(s.Missing)+len(s.Exposed) > 0 {
			out = append(out, s)
		}
	}
	return out
}
