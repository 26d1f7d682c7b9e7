package p2p

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// probeProtocol takes the place of TLS on a new connection. The listener responds with its public
// key, which the TLS handshake would also reveal, and closes the connection.
const probeProtocol = "/starling/probe/1"

// errProbed ends an incoming connection after the response to a probe.
var errProbed = errors.New("the connection was a probe")

// Probe checks that the host with the given key accepts connections at addr. It always dials, and
// costs a tenth of a handshake. The result is a hint, because the peer does not prove its key.
//
// The error wraps ErrRefused if the listener is an older build, which cannot be identified. All other
// errors wrap ErrUnreachable, together with ErrWrongKey or the error of Config.Dial.
func (h *Host) Probe(ctx context.Context, addr string, peer envelope.Key) error {
	key, err := h.Identify(ctx, addr)
	if err == nil && key != peer {
		return fmt.Errorf("%w: %w: %s", ErrUnreachable, ErrWrongKey, key.Short())
	}
	return err
}

// Identify is like Probe for an unknown host. It returns the key that the host at addr claims to have.
func (h *Host) Identify(ctx context.Context, addr string) (key envelope.Key, err error) {
	ctx, cancel := context.WithTimeout(ctx, h.cfg.DialTimeout)
	defer cancel()
	raw, err := h.cfg.Dial(ctx, addr)
	if err != nil {
		return key, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()

	var accepted string
	if _, err = raw.Write(hello(probeProtocol)); err == nil {
		accepted, err = readHello(raw)
	}
	if err == nil && accepted != probeProtocol {
		return key, fmt.Errorf("%w: the listener at %s does not respond to probes", ErrRefused, addr)
	}
	if err == nil {
		_, err = io.ReadFull(raw, key[:])
	}
	if err != nil {
		return key, fmt.Errorf("%w: probe %s: %w", ErrUnreachable, addr, errors.Join(err, ctx.Err()))
	}
	return key, nil
}
