package signer

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
)

var (
	private = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	message = []byte("targets")
)

func openSSH(t testing.TB, public crypto.PublicKey) []byte {
	k, err := ssh.NewPublicKey(public)
	require.NoError(t, err)
	return ssh.MarshalAuthorizedKey(k)
}

func inPEM(t testing.TB, public crypto.PublicKey) []byte {
	der, err := x509.MarshalPKIXPublicKey(public)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
}

func otherKind(t *testing.T) *ecdsa.PrivateKey {
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return k
}

// listen opens a socket, points SSH_AUTH_SOCK at it, and serves its connections one at a time.
func listen(t *testing.T, serve func(net.Conn)) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	l, err := net.Listen("unix", "agent")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	t.Setenv("SSH_AUTH_SOCK", "agent")
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			serve(conn)
			conn.Close()
		}
	}()
}

func TestAgentSigns(t *testing.T) {
	ring := agent.NewKeyring()
	require.NoError(t, ring.Add(agent.AddedKey{PrivateKey: otherKind(t)}))
	require.NoError(t, ring.Add(agent.AddedKey{PrivateKey: private}))
	listen(t, func(conn net.Conn) { _ = agent.ServeAgent(ring, conn) }) // it always ends with an error
	keys, err := Open(t.Context(), "ssh-agent")
	require.NoError(t, err)
	require.Len(t, keys, 1)
	require.Equal(t, private.Public(), keys[0].Public())
	signature, err := keys[0].Sign(nil, message, crypto.Hash(0))
	require.NoError(t, err)
	require.Equal(t, ed25519.Sign(private, message), signature)

	require.NoError(t, ring.RemoveAll())
	_, err = keys[0].Sign(nil, message, crypto.Hash(0))
	require.ErrorContains(t, err, "ssh-agent: ")
	t.Setenv("SSH_AUTH_SOCK", "")
	_, err = Open(t.Context(), "ssh-agent")
	require.ErrorContains(t, err, "SSH_AUTH_SOCK is not set")
}

func TestHungAgentIsCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	listen(t, func(net.Conn) { cancel(); <-t.Context().Done() })
	_, err := Open(ctx, "ssh-agent")
	require.ErrorIs(t, err, context.Canceled)
}

func TestCommandSigns(t *testing.T) {
	good := ed25519.Sign(private, message)
	encoded := base64.StdEncoding.EncodeToString(good)
	for name, c := range map[string]struct{ output, then, err string }{
		"raw":           {output: string(good)},
		"base64":        {output: encoded[:76] + "\n" + encoded[76:] + "\n"},
		"other message": {output: string(ed25519.Sign(private, []byte("root"))), err: "the signature is invalid"},
		"text":          {output: "signed!", err: "expected 64 bytes, raw or in base64"},
		"nothing":       {err: "the signature is invalid"},
		"failure":       {output: string(good), then: "echo access denied >&2; exit 3", err: "sign failed: exit status 3: access denied"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			script := "case $2 in public-key) cat $1;; sign) cat >input; cat output; " + c.then + "\nesac"
			for file, text := range map[string]string{"kms": script, "key": string(inPEM(t, private.Public())), "output": c.output} {
				require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			}
			keys, err := Open(t.Context(), "command:sh kms key")
			require.NoError(t, err)
			signature, err := keys[0].Sign(nil, message, crypto.Hash(0))
			if c.err != "" {
				require.ErrorContains(t, err, c.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, good, signature)
			input, err := os.ReadFile("input")
			require.NoError(t, err)
			require.Equal(t, message, input)
		})
	}
}

func TestOpenRejects(t *testing.T) {
	for spec, want := range map[string]string{
		"ssh": ErrSpec.Error(), "command: ": ErrSpec.Error(), "command:echo": "output of public-key: expected a public key",
		"command:" + filepath.Join(t.TempDir(), "missing"): "public-key failed: exit status 127",
	} {
		_, err := Open(t.Context(), spec)
		require.ErrorContains(t, err, want, spec)
	}
}

func TestParsePublicKey(t *testing.T) {
	ours, other := private.Public(), otherKind(t).Public()
	for _, data := range [][]byte{openSSH(t, ours), inPEM(t, ours)} {
		got, err := ParsePublicKey(data)
		require.NoError(t, err)
		require.Equal(t, ours, got)
	}
	secret, err := ssh.MarshalPrivateKey(private, "")
	require.NoError(t, err)
	for want, data := range map[string][]byte{
		"has type ecdsa": openSSH(t, other), "not an Ed25519": inPEM(t, other), "a private key": pem.EncodeToMemory(secret),
		"only one": append(openSSH(t, ours), openSSH(t, ours)...),
	} {
		_, err := ParsePublicKey(data)
		require.ErrorContains(t, err, want)
	}
}

func FuzzParsePublicKey(f *testing.F) {
	f.Add(openSSH(f, private.Public()))
	f.Add(inPEM(f, private.Public()))
	f.Fuzz(func(t *testing.T, data []byte) {
		if public, err := ParsePublicKey(data); err == nil {
			require.Len(t, public, ed25519.PublicKeySize)
		}
	})
}
