package signer

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"golang.org/x/crypto/ssh"
)

// ParsePublicKey parses an Ed25519 public key in the format of an OpenSSH .pub file, or in PEM.
func ParsePublicKey(data []byte) (ed25519.PublicKey, error) {
	if bytes.Contains(data, []byte("PRIVATE KEY")) {
		return nil, errors.New("this is a private key, expected the public key")
	}
	if block, _ := pem.Decode(data); block != nil {
		parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
		if public, ok := parsed.(ed25519.PublicKey); ok && err == nil {
			return public, nil
		}
		return nil, errors.New("the PEM block is not an Ed25519 public key")
	}
	parsed, _, _, rest, err := ssh.ParseAuthorizedKey(data)
	switch {
	case err != nil:
		return nil, errors.New("expected a public key in OpenSSH or PEM format")
	case parsed.Type() != ssh.KeyAlgoED25519:
		return nil, fmt.Errorf("the key has type %s, expected %s", parsed.Type(), ssh.KeyAlgoED25519)
	case len(bytes.TrimSpace(rest)) > 0:
		return nil, errors.New("expected only one public key")
	}
	return parsed.(ssh.CryptoPublicKey).CryptoPublicKey().(ed25519.PublicKey), nil
}
