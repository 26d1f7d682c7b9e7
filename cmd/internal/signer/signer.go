// Package signer signs with Ed25519 keys that are held by ssh-agent or by an external command, such
// as a wrapper around a key management service. It verifies every signature that it returns.
package signer

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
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

// maxAgentRequest is the size of the largest request that OpenSSH's agent accepts, in bytes.
const maxAgentRequest = 256 << 10

// agentKeys returns the Ed25519 keys of the agent at $SSH_AUTH_SOCK. It omits keys on FIDO tokens,
// whose signatures cover more than the message.
func agentKeys(ctx context.Context) (keys []crypto.Signer, err error) {
	socket := os.Getenv("SSH_AUTH_SOCK")
	if socket == "" {
		return nil, errors.New("ssh-agent is not running: SSH_AUTH_SOCK is not set")
	}
	listed, err := callAgent(ctx, socket, agent.Agent.List)
	if err != nil {
		return nil, fmt.Errorf("list the keys of ssh-agent: %w", err)
	}
	for _, l := range listed {
		if l.Type() != ssh.KeyAlgoED25519 {
			continue
		}
		public, err := ParsePublicKey(ssh.MarshalAuthorizedKey(l))
		if err != nil {
			return nil, fmt.Errorf("list the keys of ssh-agent: %w", err)
		}
		keys = append(keys, &key{public, "ssh-agent", func(message []byte) ([]byte, error) { return agentSign(ctx, socket, l, message) }})
	}
	return keys, nil
}

func agentSign(ctx context.Context, socket string, k ssh.PublicKey, message []byte) ([]byte, error) {
	s, err := callAgent(ctx, socket, func(a agent.Agent) (*ssh.Signature, error) { return a.Sign(k, message) })
	const overhead = 64 // the key and the length fields
	switch {
	case err == nil:
		return s.Blob, nil
	case len(message)+overhead > maxAgentRequest:
		return nil, fmt.Errorf("%w (the message has %d KiB, and OpenSSH signs at most %d KiB: use a signing command)", err, len(message)>>10, maxAgentRequest>>10)
	}
	return nil, err
}

// callAgent makes one request on a new connection, which it closes when ctx ends.
func callAgent[T any](ctx context.Context, socket string, request func(agent.Agent) (T, error)) (response T, err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return response, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if response, err = request(agent.NewClient(conn)); err != nil {
		return response, cmp.Or(ctx.Err(), err)
	}
	return response, nil
}

const (
	// maxOutput limits how much of each output stream of a command is kept, in bytes.
	maxOutput = 4 << 10
	// outputDelay limits the wait for output after the command has ended. Its children may keep the
	// pipes open.
	outputDelay = time.Second
)

// commandKey returns the key of a signing command. The command is called with one more argument:
//
//	public-key   prints the public key, in a format of ParsePublicKey
//	sign         reads a message from standard input, and prints its signature, raw or in base64
func commandKey(ctx context.Context, line string) ([]crypto.Signer, error) {
	holder := fmt.Sprintf("signing command %q", line)
	out, err := run(ctx, line, "public-key", nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", holder, err)
	}
	public, err := ParsePublicKey(out)
	if err != nil {
		return nil, fmt.Errorf("%s: output of public-key: %w", holder, err)
	}
	return []crypto.Signer{&key{public, holder, func(message []byte) ([]byte, error) {
		out, err := run(ctx, line, "sign", message)
		if err != nil || len(out) == ed25519.SignatureSize {
			return out, err
		}
		signature, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(out)))
		if err != nil {
			return nil, fmt.Errorf("%w: expected %d bytes, raw or in base64", ErrSignature, ed25519.SignatureSize)
		}
		return signature, nil
	}}}, nil
}

// run runs a shell command with an additional argument, and returns its standard output.
func run(ctx context.Context, line, verb string, input []byte) ([]byte, error) {
	var stdout, stderr head
	cmd := exec.CommandContext(ctx, "sh", "-c", strings.TrimSpace(line)+" "+verb)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(input), &stdout, &stderr, outputDelay
	switch err := cmd.Run(); {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, fmt.Errorf("%s failed: %w", verb, withOutput(err, stderr))
	}
	return stdout, nil
}

func withOutput(err error, stderr []byte) error {
	if text := bytes.TrimSpace(stderr); len(text) > 0 {
		return fmt.Errorf("%w: %s", err, text)
	}
	return err
}

// A head keeps the first maxOutput bytes that are written to it.
type head []byte

// Write implements io.Writer.
func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), maxOutput-len(*h))]...)
	return len(p), nil
}
