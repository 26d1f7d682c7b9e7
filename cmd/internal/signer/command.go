package signer

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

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
