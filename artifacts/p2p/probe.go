package p2p

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/multiformats/go-multistream"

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

const (
	// twoFullPackets is a write that TCP sends in packets of the largest size that it uses.
	twoFullPackets = 3000
	// ipv4Headers and ipv6Headers are the sizes of the IP and TCP headers, with TCP timestamps.
	ipv4Headers, ipv6Headers = 52, 72
	// maxPaddingLine is below the 1,024 bytes that a listener accepts as a protocol name.
	maxPaddingLine = 1000
	// stallRoundTrips is after how many of the slowest round trips a packet counts as dropped.
	stallRoundTrips = 4
)

// commonMTUs are the packet sizes that ProbeMTU tries, including those of usual tunnels and PPPoE.
var commonMTUs = []int{576, 1200, 1280, 1360, 1400, 1420, 1460, 1492, twoFullPackets}

// ProbeMTU checks whether the path to the listener at addr silently drops large packets, which is
// known as a path MTU black hole. It returns 0 if full-size packets arrive, and otherwise the largest
// common packet size that does. A small MTU that the network reports with ICMP is not a black hole.
//
// It tests only the direction towards the listener, which may be an older build, and only packets up
// to the segment size of the sockets at both ends. An error means that the result is unknown.
func (h *Host) ProbeMTU(ctx context.Context, addr string) (limit int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var fullErr error
	fullDone := make(chan struct{})
	go func() {
		defer close(fullDone)
		if _, fullErr = h.sendPadding(ctx, addr, []int{twoFullPackets}, 0); fullErr == nil {
			cancel()
		}
	}()
	select {
	case <-fullDone:
		return 0, fullErr
	case <-time.After(h.cfg.DialTimeout / 3):
	}
	// The first connection has stalled. If small packets pass on a second one, the link is not down.
	passed, err := h.sendPadding(ctx, addr, commonMTUs, h.cfg.DialTimeout/2)
	cancel()
	<-fullDone
	switch {
	case err == nil || fullErr == nil:
		return 0, nil
	case passed > 0 && errors.Is(err, os.ErrDeadlineExceeded):
		return passed, nil
	}
	return 0, err
}

// sendPadding sends a packet of each size on a new connection, and returns the last size that
// arrived. A packet must be acknowledged within minStall or a few round trips. Zero waits until ctx ends.
func (h *Host) sendPadding(ctx context.Context, addr string, sizes []int, minStall time.Duration) (passed int, err error) {
	began := time.Now()
	raw, err := h.cfg.Dial(ctx, addr)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	if _, err = raw.Write(lines(header)); err == nil {
		_, err = multistream.ReadNextToken[string](raw)
	}
	slowest, headers := time.Since(began)/2, ipv4Headers
	if at, err := netip.ParseAddrPort(addr); err == nil && at.Addr().Is6() {
		headers = ipv6Headers
	}
	for i := 0; err == nil && i < len(sizes); i++ {
		sent := time.Now()
		if minStall > 0 {
			err = raw.SetDeadline(sent.Add(max(minStall, stallRoundTrips*slowest)))
		}
		if err = errors.Join(err, proposePadding(raw, sizes[i]-headers)); err == nil {
			passed, slowest = sizes[i], max(slowest, time.Since(sent))
		}
	}
	if err != nil {
		return passed, fmt.Errorf("%w: send padding to %s: %w", ErrUnreachable, addr, err)
	}
	return passed, nil
}

// proposePadding proposes unknown protocols whose names fill the given number of bytes, in one write.
// The listener declines each of them, which proves that they have arrived.
func proposePadding(raw net.Conn, bytes int) error {
	const framing = 3 // a length of two bytes, and a newline
	names := make([]string, (bytes+maxPaddingLine-1)/maxPaddingLine)
	for i := range names {
		names[i] = strings.Repeat("x", bytes/len(names)-framing)
	}
	_, err := raw.Write(lines(names...))
	for i := 0; err == nil && i < len(names); i++ {
		_, err = multistream.ReadNextToken[string](raw)
	}
	return err
}
