package keystore

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/signer"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

const signerHint = "check the signer; for ssh-agent, list its keys with: ssh-add -l"

// OpenOwner returns the key in owner.key. With --signer, it returns those keys of the signer that
// are listed in valid, and fails if there are none.
func (s *Store) OpenOwner(ctx context.Context, h swarmdir.Dir, valid []envelope.Key) ([]crypto.Signer, error) {
	if s.Signer == "" {
		key, err := s.Open(h, trust.RoleOwner)
		return []crypto.Signer{key}, err
	}
	all, err := signer.Open(ctx, s.Signer)
	switch {
	case errors.Is(err, signer.ErrSpec):
		return nil, problem.Usage(fmt.Sprintf("invalid --signer %q: %v", s.Signer, err))
	case err != nil:
		return nil, problem.New(api.ProblemOf(err).Code, signerHint, "%v", err)
	}
	var keys []crypto.Signer
	var others []string
	for _, k := range all {
		if slices.Contains(valid, publicOf(k)) {
			keys = append(keys, hintingSigner{k})
		} else {
			others = append(others, publicOf(k).Short())
		}
	}
	switch {
	case len(all) == 0:
		return nil, problem.New(api.Refused, "add the key with: ssh-add FILE", "%s has no Ed25519 key", s.Signer)
	case len(keys) == 0:
		return nil, problem.New(api.Refused, "to authorize a key for releases, an owner runs: starling key add release NAME FILE.pub",
			"%s has no key that may sign this change (fingerprints: %s)", s.Signer, strings.Join(others, ", "))
	}
	return keys, nil
}

// OwnerSigners is like OpenOwner for a draft. It returns only keys that are listed in missing, and
// may return none.
func (s *Store) OwnerSigners(ctx context.Context, h swarmdir.Dir, valid, missing []envelope.Key) (keys []crypto.Signer, err error) {
	if s.Signer != "" {
		keys, err = s.OpenOwner(ctx, h, valid)
		return slices.DeleteFunc(keys, func(k crypto.Signer) bool { return !slices.Contains(missing, publicOf(k)) }), err
	}
	local, err := s.OpenAmong(h, trust.RoleOwner, missing)
	for _, k := range local {
		keys = append(keys, k)
	}
	return keys, err
}

func publicOf(k crypto.Signer) envelope.Key { return envelope.Key(k.Public().(ed25519.PublicKey)) }

// A hintingSigner adds an exit code and a hint to the errors of an external key.
type hintingSigner struct{ crypto.Signer }

// Sign implements crypto.Signer.
func (k hintingSigner) Sign(random io.Reader, message []byte, o crypto.SignerOpts) ([]byte, error) {
	signature, err := k.Signer.Sign(random, message, o)
	switch {
	case errors.Is(err, signer.ErrSignature):
		return nil, problem.New(api.BadSignature, "the signer must sign its input with plain Ed25519, without hashing it first", "nothing was signed: %v", err)
	case err != nil:
		return nil, problem.New(api.ProblemOf(err).Code, signerHint, "nothing was signed: %v", err)
	}
	return signature, nil
}

// maxPublicKeyBytes limits a public key file. It is large enough to recognize other kinds of keys.
const maxPublicKeyBytes = 16 << 10

// parseForeignKey parses an OpenSSH public key, or the public key file at a path.
func parseForeignKey(text string) (k envelope.Key, err error) {
	data, what := []byte(text), "invalid key"
	if !strings.Contains(text, " AAAA") { // the start of every OpenSSH key in base64
		if data, err = bounded.ReadFile(text, "a public key", maxPublicKeyBytes); err != nil {
			return k, fmt.Errorf("read the public key: %w", err)
		}
		what = "invalid key in " + text
	}
	public, err := signer.ParsePublicKey(data)
	if err != nil {
		return k, problem.New(api.Usage, "give the .pub file of a key from: ssh-keygen -t ed25519", "%s: %v", what, err)
	}
	return envelope.Key(public), nil
}
