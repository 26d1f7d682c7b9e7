package robotconfig

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A version is one fleet configuration, resolved for this robot. It is immutable. The zero value has
// no values.
type version struct {
	document manifest.Digest
	programs map[string]*values // by component
}

// values are the variables of one program.
type values struct {
	entries map[string]*fleetconfig.Entry // includes the secrets that this robot cannot decrypt
	plain   map[string]string
	secrets []string // the names in plain that are secrets, sorted
	digest  string   // see digestOf

	explained []fleetconfig.Variable // for display
}

// of returns the values of a component. It never returns nil.
func (v *version) of(component string) *values {
	if x := v.programs[component]; x != nil {
		return x
	}
	return &values{}
}

// resolve selects and decrypts the values of the robot's components. It leaves out the secrets that
// are not sealed for this key; the operator's status lists them.
func resolve(doc *fleetconfig.Document, robot fleetconfig.Robot, key ed25519.PrivateKey, components []string) (*version, error) {
	v := &version{programs: map[string]*values{}}
	for _, component := range components {
		entries, err := doc.Resolve(robot, component)
		if err != nil {
			return nil, err
		}
		x := &values{entries: entries, plain: map[string]string{}, explained: doc.Explain(robot, component)}
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			e := entries[name]
			if e.Secret == nil {
				x.plain[name] = e.Value
			} else if value, err := e.Secret.Open(key); err == nil {
				x.plain[name], x.secrets = value, append(x.secrets, name)
			} else if !errors.Is(err, fleetconfig.ErrNotRecipient) {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		x.digest, v.programs[component] = digestOf(x.plain, key), x
	}
	return v, nil
}

// digestOf identifies a set of values, and is empty for no values. It is keyed, so that a stored
// digest does not help to guess a secret.
func digestOf(plain map[string]string, key ed25519.PrivateKey) string {
	if len(plain) == 0 {
		return ""
	}
	mac := hmac.New(sha256.New, append([]byte("starling/fleet-config/1\x00"), key.Seed()...))
	for _, name := range slices.Sorted(maps.Keys(plain)) {
		mac.Write([]byte(name + "=" + plain[name] + "\x00"))
	}
	return hex.EncodeToString(mac.Sum(nil))
}
