package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
	"github.com/starling-swarm/starling/cmd/internal/unlocked"
	"github.com/starling-swarm/starling/node/api"
)

// minPassphrase is the fewest characters of a new passphrase.
const minPassphrase = 8

// givenPassphrase is the passphrase from --passphrase-file or the environment; nil
// if somebody must be asked.
func (c *cli) givenPassphrase() ([]byte, error) {
	if c.secret != nil {
		return c.secret, nil
	}
	if c.passphrase != "" {
		data, err := phrase.ReadFile(c.passphrase)
		if err != nil {
			return nil, fmt.Errorf("read the passphrase: %w", err)
		}
		c.secret = bytes.TrimRight(data, "\r\n")
	} else if p := os.Getenv("STARLING_PASSPHRASE"); p != "" {
		c.secret = []byte(p)
	}
	return c.secret, nil
}

// newPassphrase is the passphrase for keys that are made now.
func (c *cli) newPassphrase() ([]byte, error) {
	p, err := c.givenPassphrase()
	if err == nil && p == nil {
		p, err = c.askNew("New passphrase for owner.key and operator.key")
	} else if c.passphrase != "" {
		p = phrase.Meant(p)
	}
	if err != nil {
		return nil, err
	}
	return p, longEnough(p)
}

// askNew has somebody type a new passphrase twice.
func (c *cli) askNew(prompt string) ([]byte, error) {
	p, err := c.ask(prompt)
	if err != nil {
		return nil, err
	}
	again, err := c.ask("Once more")
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(p, again) {
		return nil, usageError("the two passphrases differ; nothing was made")
	}
	return p, nil
}

func longEnough(passphrase []byte) error {
	if n := len(passphrase); n < minPassphrase {
		return usageError(fmt.Sprintf("the passphrase has %d characters, want at least %d", n, minPassphrase))
	}
	return nil
}

// openKey opens a sealed key of the swarm: "owner" or "operator". One that is unlocked needs no passphrase.
func (c *cli) openKey(h home, role string) (ed25519.PrivateKey, error) {
	path, data, err := c.readKey(h, role)
	if err != nil {
		return nil, err
	}
	if public, is, err := trust.PublicOf(data); err == nil && is == role { // else unseal says what is wrong
		if key, ok := unlocked.Key(h.path("keys"), public); ok {
			return key, nil
		}
	}
	k, err := c.unsealAs(role, path, data)
	return k.key, err
}

// passphraseOf is the passphrase of operator.key, under which new keys are sealed. It is asked
// for if it has not opened that file yet, also while the key is unlocked.
func (c *cli) passphraseOf(h home) ([]byte, error) {
	k, err := c.openFile(h, trust.RoleOperator)
	return k.passphrase, err
}

// An openedKey is a key file that a passphrase has opened in this run.
type openedKey struct {
	file, passphrase []byte
	key              ed25519.PrivateKey
	role             string
}

// openFile opens a key by its passphrase, whether it is unlocked or not.
func (c *cli) openFile(h home, role string) (openedKey, error) {
	path, data, err := c.readKey(h, role)
	if err != nil {
		return openedKey{}, err
	}
	return c.unsealAs(role, path, data)
}

// readKey reads the file of a role's key.
func (c *cli) readKey(h home, role string) (path string, data []byte, err error) {
	if err := h.settleKept(role); err != nil {
		c.note("warning: %v", err)
	}
	path = h.path("keys", role+".key")
	data, err = readKeyFile(path)
	if errors.Is(err, fs.ErrNotExist) && !missing(h.path(robotFile)) {
		return "", nil, problem(api.Refused, "on the operator's laptop: "+c.typed, "this needs the %s's key, which belongs on no robot", role)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, problem(api.Refused, "run this where the key is, or put it back from its copy", "the %s's key is not here: %s", role, path)
	}
	if err != nil {
		return "", nil, fmt.Errorf("read the %s's key: %w", role, err)
	}
	c.keepPrivate(path)
	return path, data, nil
}

// keepPrivate takes from others the right to read a key file, or warns that they keep it.
func (c *cli) keepPrivate(path string) {
	open := func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0
	}
	if !open() {
		return
	}
	if err := os.Chmod(path, 0o600); err != nil || open() { // FAT may say yes, and change nothing
		c.note("warning: other users of this machine may read %s, and its mode cannot be changed there: keep it on a disk of your own, or mount that one with umask=077", path)
		return
	}
	c.note("other users of this machine could read %s: it has mode 0600 now", path)
}

func (c *cli) unsealAs(role, path string, data []byte) (openedKey, error) {
	k, err := c.unsealWith(path, data, nil)
	if err == nil && k.role != role {
		return openedKey{}, problem(api.Usage, "put the right file there", "%s holds the key of the %s", path, k.role)
	}
	return k, err
}

// maxAsks is how often somebody may type a passphrase.
const maxAsks = 3

// unseal opens a key by the passphrase that was given, or asks for it, and again if it is wrong.
func (c *cli) unseal(path string, data []byte) (key ed25519.PrivateKey, role string, err error) {
	k, err := c.unsealWith(path, data, nil)
	return k.key, k.role, err
}

// unsealWith is unseal with one more passphrase to try, or nil. Files may have different ones: those
// that have opened others are tried before anybody is asked.
func (c *cli) unsealWith(path string, data, also []byte) (openedKey, error) {
	if _, _, err := trust.PublicOf(data); err != nil { // nobody types for a file that is none
		return openedKey{}, fmt.Errorf("open %s: %w", path, err)
	}
	given, err := c.givenPassphrase()
	if err != nil {
		return openedKey{}, err
	}
	var known [][]byte
	for _, k := range c.opened {
		if bytes.Equal(k.file, data) {
			return k, nil
		}
		known = append(known, k.passphrase)
	}
	if given != nil {
		known = append(known, phrase.Readings(given)...)
	}
	if also != nil {
		known = append(known, also)
	}
	var k openedKey
	for i, p := range known {
		if slices.ContainsFunc(known[:i], func(q []byte) bool { return bytes.Equal(p, q) }) {
			continue
		}
		if k, err = c.try(path, data, p); !errors.Is(err, trust.ErrPassphrase) {
			return k, err
		}
	}
	_, canAsk := c.terminal()
	switch {
	case len(c.opened) > 0 && !canAsk:
		return k, problem(api.Usage, "at a terminal each is asked for; to give all keys one passphrase: starling key passwd",
			"%v; it opens another key here, so the keys may have different ones", err)
	case len(c.opened) == 0 && given != nil:
		return k, err
	}
	return c.askFor(path, data)
}

// askFor has somebody type the passphrase of a file, and again if it is wrong.
func (c *cli) askFor(path string, data []byte) (openedKey, error) {
	for asked := 1; ; asked++ {
		p, err := c.ask("Passphrase of " + path)
		if err != nil {
			return openedKey{}, err
		}
		if k, err := c.try(path, data, p); !errors.Is(err, trust.ErrPassphrase) || asked == maxAsks {
			return k, err
		}
		fmt.Fprintln(c.err, "that is not it; type it again")
	}
}

// try opens a file with one passphrase, and remembers both if that is right.
func (c *cli) try(path string, data, passphrase []byte) (openedKey, error) {
	key, role, err := c.ahead.open(data, passphrase)
	if err != nil {
		return openedKey{}, fmt.Errorf("open %s: %w", path, err)
	}
	k := openedKey{data, passphrase, key, role}
	c.opened = append(c.opened, k)
	if c.secret == nil {
		c.secret = passphrase
	}
	return k, nil
}

// builderKey reads the key that signs what was built here, or makes it at its
// first use. It has no passphrase: it vouches for nothing that the owner has not
// signed too.
func builderKey(path string) (ed25519.PrivateKey, error) {
	if path == "" {
		dir, err := configDir()
		if err != nil {
			return nil, err
		}
		path = filepath.Join(dir, "builder.key")
	}
	data, err := readKeyFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return newKey(path, trust.RoleBuilder, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("read the builder's key: %w", err)
	}
	key, _, err := trust.OpenKey(data, nil)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return key, nil
}

// newKey makes a key and writes it to a file that is not there yet.
func newKey(path, role string, passphrase []byte) (ed25519.PrivateKey, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make a key: %w", err)
	}
	data, err := trust.SealKey(key, role, passphrase)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("make a key: %w", err)
	}
	return key, writeFile(path, data, 0o600)
}

// readKeyFile returns the content of a key file without decrypting it.
func readKeyFile(path string) ([]byte, error) {
	return bounded.ReadFile(path, "a key file", trust.MaxKeyBytes)
}
