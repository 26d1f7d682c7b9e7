package signer

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"net"
	"os"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
)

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
