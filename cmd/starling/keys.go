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

	"github.com/starling-swarm/starling/artifacts/trust"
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
		data, err := os.ReadFile(c.passphrase)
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

// openKey opens a sealed key of the swarm: "owner" or "operator".
func (c *cli) openKey(h home, role string) (ed25519.PrivateKey, error) {
	if err := h.settleKept(role); err != nil {
		c.note("warning: %v", err)
	}
	path := h.path("keys", role+".key")
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && !missing(h.path(robotFile)) {
		return nil, problem(api.Refused, "on the operator's laptop: "+c.typed, "this needs the %s's key, which belongs on no robot", role)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, problem(api.Refused, "run this where the key is, or put it back from its copy", "the %s's key is not here: %s", role, path)
	}
	if err != nil {
		return nil, fmt.Errorf("read the %s's key: %w", role, err)
	}
	key, is, err := c.unseal(path, data)
	if err != nil {
		return nil, err
	}
	if is != role {
		return nil, problem(api.Usage, "put the right file there", "%s holds the key of the %s", path, is)
	}
	return key, nil
}

// maxAsks is how often somebody may type a passphrase.
const maxAsks = 3

// unseal opens a key by the passphrase that was given, or asks for it, and again if it is wrong.
func (c *cli) unseal(path string, data []byte) (key ed25519.PrivateKey, role string, err error) {
	p, err := c.givenPassphrase()
	if err != nil {
		return nil, "", err
	}
	asked := 0
	for {
		if p == nil {
			if p, err = c.ask("Passphrase of " + path); err != nil {
				return nil, "", err
			}
			asked++
		}
		key, role, err = trust.OpenKey(data, p)
		if err == nil {
			c.secret = p
			return key, role, nil
		}
		if !errors.Is(err, trust.ErrPassphrase) || asked == 0 || asked == maxAsks {
			return nil, "", fmt.Errorf("open %s: %w", path, err)
		}
		fmt.Fprintln(c.err, "that is not it; type it again")
		p = nil
	}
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
	data, err := os.ReadFile(path)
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
