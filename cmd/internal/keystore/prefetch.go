package keystore

import (
	"bytes"
	"crypto/ed25519"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// A prefetchedKey is a key file that is being decrypted in the background. Decryption takes half a
// second of CPU time, which can overlap with waiting for robots.
type prefetchedKey struct {
	file, passphrase []byte

	done chan struct{} // closed when the fields below are set
	key  ed25519.PrivateKey
	role string
	err  error
}

// OpenAhead starts to decrypt a role's key in the background. If the command may still prompt the
// user before using the key, OpenAhead does nothing. Errors are ignored, because Open reports them
// later.
func (s *Store) OpenAhead(h swarmdir.Dir, role string) {
	if !s.Yes {
		return
	}
	if _, is := UnlockedUntil(h, role); is {
		return
	}
	file, err := ReadFile(h.KeyFile(role))
	if err != nil {
		return
	}
	given, err := s.givenPassphrase()
	if err != nil || given == nil {
		return
	}
	a := &prefetchedKey{file: file, passphrase: phrase.Normalize(given), done: make(chan struct{})}
	s.prefetched = a
	go func() {
		defer close(a.done)
		a.key, a.role, a.err = trust.OpenKey(a.file, a.passphrase)
	}()
}

// open is like trust.OpenKey, but uses the prefetched result if the arguments match. The receiver
// may be nil.
func (a *prefetchedKey) open(file, passphrase []byte) (ed25519.PrivateKey, string, error) {
	if a == nil || !bytes.Equal(a.file, file) || !bytes.Equal(a.passphrase, passphrase) {
		return trust.OpenKey(file, passphrase)
	}
	<-a.done
	return a.key, a.role, a.err
}
