package main

import (
	"bytes"
	"crypto/ed25519"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
)

// A keyAhead is a key file that is being opened before it is needed. That takes half a second of
// a processor, for which the command can wait for robots meanwhile.
type keyAhead struct {
	file, passphrase []byte

	done chan struct{} // closed when the fields below are set
	key  ed25519.PrivateKey
	role string
	err  error
}

// openAhead begins to open a role's key if nobody will be asked before it is used. It says nothing:
// what is wrong comes up again in openKey.
func (c *cli) openAhead(role string) {
	h, err := c.home()
	if err != nil || !c.yes {
		return
	}
	if _, is := c.unlockedUntil(h, role); is {
		return
	}
	file, err := readKeyFile(h.path("keys", role+".key"))
	if err != nil {
		return
	}
	given, err := c.givenPassphrase()
	if err != nil || given == nil {
		return
	}
	a := &keyAhead{file: file, passphrase: phrase.Meant(given), done: make(chan struct{})}
	c.ahead = a
	go func() {
		defer close(a.done)
		a.key, a.role, a.err = trust.OpenKey(a.file, a.passphrase)
	}()
}

// open is trust.OpenKey, which a may have begun. a may be nil.
func (a *keyAhead) open(file, passphrase []byte) (ed25519.PrivateKey, string, error) {
	if a == nil || !bytes.Equal(a.file, file) || !bytes.Equal(a.passphrase, passphrase) {
		return trust.OpenKey(file, passphrase)
	}
	<-a.done
	return a.key, a.role, a.err
}
