package main

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
)

// A key that is to replace another lies beside it, as ROLE.key.next, from before anybody hears of it until the
// swarm goes by it. So whenever a command is killed, the key that counts is in one of the two files. Where ROLE.key is a
// link, both are where that leads: a key that is kept on a stick stays there.

func (h home) keyFile(role string) string     { return h.path("keys", role+".key") }
func (h home) nextKeyFile(role string) string { return behindLinks(h.keyFile(role)) + ".next" }

// publicKey is what a key file says of itself; zero if there is no such file.
func publicKey(path string) (envelope.Key, error) {
	data, err := readKeyFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return envelope.Key{}, nil
	}
	if err != nil {
		return envelope.Key{}, err
	}
	k, _, err := trust.PublicOf(data)
	if err != nil {
		return k, fmt.Errorf("read %s: %w", path, err)
	}
	return k, nil
}

// settleKey puts a role's next key in the place of the one before, if it counts in set.
func (h home) settleKey(role string, set *trust.Set) (settled bool, err error) {
	next, err := publicKey(h.nextKeyFile(role))
	if err != nil || !(&people{set.Keyring()}).counts(next) {
		return false, err
	}
	path := behindLinks(h.keyFile(role))
	if err := os.Rename(h.nextKeyFile(role), path); err != nil {
		return false, err
	}
	return true, durable.SyncDir(filepath.Dir(path))
}

// settleKept is settleKey by the metadata that is kept here.
func (h home) settleKept(role string) error {
	if missing(h.nextKeyFile(role)) {
		return nil
	}
	set, err := h.keptSet()
	if err == nil {
		_, err = h.settleKey(role, set)
	}
	return err
}

// keptSet is keptTrust, opened.
func (h home) keptSet() (*trust.Set, error) {
	b, err := h.keptTrust()
	if err != nil {
		return nil, err
	}
	return trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
}

// openAmong opens those of a role's key and its next one that are among wanted.
func (c *cli) openAmong(h home, role string, wanted []envelope.Key) (keys []ed25519.PrivateKey, err error) {
	for _, path := range []string{h.keyFile(role), h.nextKeyFile(role)} {
		public, err := publicKey(path)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(wanted, public) {
			continue
		}
		key, err := c.openAt(h, role, path)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (c *cli) openAt(h home, role, path string) (ed25519.PrivateKey, error) {
	if path == h.keyFile(role) {
		return c.openKey(h, role)
	}
	data, err := readKeyFile(path)
	if err != nil {
		return nil, err
	}
	key, _, err := c.unseal(path, data)
	return key, err
}

// keyAt is the public key in a file, which is made if it is not there, under the passphrase of the others.
func (c *cli) keyAt(h home, role, path string) (envelope.Key, error) {
	if !missing(path) {
		return publicKey(path)
	}
	ask := c.newPassphrase
	if !missing(h.keyFile(operatorRole)) {
		ask = func() ([]byte, error) { return c.passphraseOf(h) }
	}
	p, err := ask()
	if err != nil {
		return envelope.Key{}, err
	}
	key, err := newKey(path, role, p)
	if err != nil {
		return envelope.Key{}, err
	}
	c.secret = p
	return envelope.KeyOf(key), nil
}
