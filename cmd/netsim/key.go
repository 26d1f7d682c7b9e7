package main

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
)

// keyFile is the path of the operator's key in a swarm directory, as created by "starling init".
const keyFile = "keys/operator.key"

// A keyring finds and decrypts the operator's key in the same way as the starling command.
type keyring struct {
	file       string // --key
	home       string // --dir
	passphrase string // --passphrase-file
}

// open decrypts the key. It prompts for the passphrase on a terminal if no other source provides
// it.
func (k *keyring) open() (ed25519.PrivateKey, error) {
	path, err := k.find()
	if err != nil {
		return nil, err
	}
	data, err := bounded.ReadFile(path, "a key file", trust.MaxKeyBytes)
	if err != nil {
		return nil, fmt.Errorf("read the operator key: %w", err)
	}
	secret, err := k.secret(path)
	if err != nil {
		return nil, err
	}
	var key ed25519.PrivateKey
	var role string
	err = phrase.Try(secret, func(p []byte) (err error) { key, role, err = trust.OpenKey(data, p); return err })
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	if role != "operator" {
		return nil, usagef("%s is the %s key, but the result must be signed with the operator key", path, role)
	}
	return key, nil
}

// find returns the path of the key. It tries --key, --dir, $STARLING_HOME, and finally the user's
// only swarm.
func (k *keyring) find() (string, error) {
	home := cmp.Or(k.home, os.Getenv("STARLING_HOME"))
	switch {
	case k.file != "":
		return k.file, nil
	case home != "":
		return filepath.Join(home, keyFile), nil
	}
	base, err := os.UserConfigDir()
	if err != nil {
		return "", usagef("cannot locate the operator key (%v): specify it with --key", err)
	}
	found, err := filepath.Glob(filepath.Join(base, "starling", "*", keyFile))
	if err != nil {
		return "", err
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return "", usagef("no operator key found in %s: specify it with --key", filepath.Join(base, "starling"))
	}
	return "", usagef("found %d operator keys; select one with --key: %s", len(found), strings.Join(found, " "))
}

// secret returns the passphrase for the key at path.
func (k *keyring) secret(path string) ([]byte, error) {
	if k.passphrase != "" {
		data, err := phrase.ReadFile(k.passphrase)
		if err != nil {
			return nil, fmt.Errorf("read the passphrase: %w", err)
		}
		return bytes.TrimRight(data, "\r\n"), nil
	}
	if p := os.Getenv("STARLING_PASSPHRASE"); p != "" {
		return []byte(p), nil
	}
	if in := int(os.Stdin.Fd()); term.IsTerminal(in) {
		fmt.Fprintf(os.Stderr, "Passphrase for %s: ", path)
		p, err := term.ReadPassword(in)
		fmt.Fprintln(os.Stderr)
		if err != nil {
			return nil, fmt.Errorf("read the passphrase: %w", err)
		}
		return p, nil
	}
	return nil, usagef("the key is encrypted, and there is no terminal to prompt for the passphrase: set STARLING_PASSPHRASE or use --passphrase-file")
}
