package settingsbuild

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// SealForOwners encrypts the secrets of the file for the current owners, and prints what has changed.
func (s *Source) SealForOwners(ctx context.Context) error {
	keys, err := s.ownerKeys()
	if err != nil {
		return err
	}
	return s.Edit(ctx, func(f *configfile.File) (*configfile.File, error) {
		changes, err := s.sealForOwners(f, keys)
		if err != nil {
			return nil, err
		}
		return f.Edit(changes, s.v.Roster.Robots())
	})
}

// sealForOwners returns the changes that encrypt each secret for exactly the current owners.
func (s *Source) sealForOwners(f *configfile.File, keys *ownerKeys) (changes []configfile.Assignment, err error) {
	owners := s.v.Trust.Owner().Keys
	for _, e := range f.Entries {
		if e.Secret == nil || configfile.RecipientsOf(e.Secret).Are(owners) {
			continue
		}
		value, err := keys.open(e.Secret)
		if err != nil {
			return nil, s.unreadable(&e, err, keys)
		}
		sealed, err := fleetconfig.NewSecret(value, owners)
		if err != nil {
			return nil, err
		}
		sealed.ID = e.Secret.ID // with the same ID, no program restarts
		e.Secret = sealed
		changes = append(changes, configfile.Assignment{Entry: e})
	}
	return changes, nil
}

// ownerKeys decrypts secrets with this laptop's owner keys. It opens a key, and so asks for its
// passphrase, only when a secret needs that key.
type ownerKeys struct {
	s     *Source
	files []keystore.OwnerKey
	// currentOnly excludes the keys that a key rotation has replaced.
	currentOnly bool
}

func (s *Source) ownerKeys() (*ownerKeys, error) {
	files, err := keystore.OwnerKeys(s.home, s.v.Trust)
	return &ownerKeys{s: s, files: files}, err
}

// errRetiredKey means that only a key that has been replaced can decrypt a secret.
var errRetiredKey = errors.New("it is encrypted for an owner key that has been replaced")

// has reports whether a current or replaced key can decrypt a secret. It needs no passphrase.
func (k *ownerKeys) has(secret *fleetconfig.Secret) bool {
	recipients := configfile.RecipientsOf(secret)
	return slices.ContainsFunc(k.files, func(f keystore.OwnerKey) bool { return recipients.Has(f.Public) })
}

// open returns the value of a secret, errRetiredKey or fleetconfig.ErrNotRecipient.
func (k *ownerKeys) open(secret *fleetconfig.Secret) (string, error) {
	recipients := configfile.RecipientsOf(secret)
	for _, f := range k.files {
		if recipients.Has(f.Public) && !(f.Retired && k.currentOnly) {
			key, err := k.s.c.Keys().OpenAt(k.s.home, trust.RoleOwner, f.Path)
			if err != nil {
				return "", err
			}
			return secret.Open(key)
		}
	}
	if len(recipients) == 0 {
		return "", errors.New("the encrypted secret is damaged")
	}
	if k.has(secret) {
		return "", errRetiredKey
	}
	return "", fleetconfig.ErrNotRecipient
}

// unreadable explains why a secret of the source file could not be decrypted.
func (s *Source) unreadable(e *configfile.Entry, err error, keys *ownerKeys) error {
	text := fmt.Sprintf("%s: cannot decrypt the secret %s", e.Source, e.Name)
	const again = "enter the value again with starling secret set"
	switch {
	case errors.Is(err, errRetiredKey):
		return problem.New(api.Refused, "to encrypt the secrets for the current owners, run: "+s.Command("secret seal"), "%s: %v", text, err)
	case !errors.Is(err, fleetconfig.ErrNotRecipient):
		if p := problem.Of(err); p.Next != "" || p.Code != api.Failed { // such as a wrong passphrase
			return err
		}
		return problem.New(api.Usage, "restore the line from an earlier copy of the file, or "+again, "%s: %v", text, err)
	case len(keys.files) == 0:
		return problem.New(api.Refused, "an owner must run this command with the same file: "+s.c.CommandLine, "%s: this machine has no owner key", text)
	}
	return problem.New(api.Refused, "an owner who has the earlier key must run starling secret seal on this file; or "+again, "%s: it is not encrypted for the owner key on this machine", text)
}
