// Package signer signs with Ed25519 keys that are held by ssh-agent or by an external command, such
// as a wrapper around a key management service. It verifies every signature that it returns.
package signer

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"strings"
)

var (
	// ErrSpec is returned for a signer's name that Open does not know.
	ErrSpec = errors.New("expected ssh-agent or command:PROGRAM")
	// ErrSignature is returned for a signature that does not match the public key and the message.
	ErrSignature = errors.New("the signature is invalid")
)

// Open returns the keys of the signer that spec names: "ssh-agent", or "command:" followed by a
// shell command. ctx also limits later calls of the keys' Sign methods.
func Open(ctx context.Context, spec string) ([]crypto.Signer, error) {
	if spec == "ssh-agent" {
		return agentKeys(ctx)
	}
	if line, ok := strings.CutPrefix(spec, "command:"); ok && strings.TrimSpace(line) != "" {
		return commandKey(ctx, line)
	}
	return nil, ErrSpec
}

// A key is a crypto.Signer whose private part is outside this process.
type key struct {
	public ed25519.PublicKey
	holder string // names the signer in errors
	sign   func(message []byte) ([]byte, error)
}

// Public implements crypto.Signer.
func (k *key) Public() crypto.PublicKey { return k.public }

// Sign implements crypto.Signer for pure Ed25519, which signs the message and not its hash.
func (k *key) Sign(_ io.Reader, message []byte, _ crypto.SignerOpts) ([]byte, error) {
	signature, err := k.sign(message)
	if err == nil && !ed25519.Verify(k.public, message, signature) {
		err = ErrSignature
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", k.holder, err)
	}
	return signature, nil
}
