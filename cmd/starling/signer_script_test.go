package main

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
)

// namedKey derives a key from a name, and returns it with its line for a .pub file.
func namedKey(name string) (ed25519.PrivateKey, []byte) {
	seed := sha256.Sum256([]byte(name))
	key := ed25519.NewKeyFromSeed(seed[:])
	public, _ := ssh.NewPublicKey(key.Public()) // it supports Ed25519
	return key, ssh.MarshalAuthorizedKey(public)
}

// sshAgent implements the script command "sshagent NAME…". It starts an agent with one key for each
// name, writes the files NAME.pub, and sets SSH_AUTH_SOCK.
func sshAgent(ts *testscript.TestScript, _ bool, names []string) {
	ring := agent.NewKeyring()
	for _, name := range names {
		key, public := namedKey(name)
		ts.Check(ring.Add(agent.AddedKey{PrivateKey: key}))
		ts.Check(os.WriteFile(ts.MkAbs(name+".pub"), public, 0o644))
	}
	dir, err := os.MkdirTemp("", "agent") // a socket's path must be short
	ts.Check(err)
	l, err := net.Listen("unix", filepath.Join(dir, "socket"))
	ts.Check(err)
	ts.Defer(func() { l.Close(); os.Remove(dir) })
	ts.Setenv("SSH_AUTH_SOCK", l.Addr().String())
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = agent.ServeAgent(ring, conn) // it ends with an error when the client disconnects
			conn.Close()
		}
	}()
}

// fakeKMS is the signing command "kms NAME public-key|sign". The key named "hashing" wrongly signs
// the hash of its input.
func fakeKMS() {
	key, public := namedKey(os.Args[1])
	if os.Args[2] == "public-key" {
		fmt.Printf("%s", public)
		return
	}
	message, err := io.ReadAll(os.Stdin)
	if err != nil || os.Getenv("STARLING_CREDENTIAL") != "" {
		fmt.Fprintln(os.Stderr, "no input, or the credential was passed on:", err)
		os.Exit(1)
	}
	if digest := sha256.Sum256(message); os.Args[1] == "hashing" {
		message = digest[:]
	}
	fmt.Println(base64.StdEncoding.EncodeToString(ed25519.Sign(key, message)))
}
