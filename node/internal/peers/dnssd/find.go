package dnssd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"
)

const (
	// firstResponseTimeout limits the wait for the first response. extraResponseWait is how long to
	// wait for more after it, because members on a busy radio respond slowly.
	firstResponseTimeout = 2 * time.Second
	extraResponseWait    = 500 * time.Millisecond
	// maxFound limits the results per link, because any host can respond.
	maxFound = 64
)

// Find queries every local network for members of the swarm and returns those that respond in time.
// Each query is sent from that network's local address, so no default route is needed.
func Find(ctx context.Context, swarm string) ([]Neighbour, error) {
	all, err := links()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, firstResponseTimeout)
	defer cancel()
	found, errs := make([][]Neighbour, len(all)), make([]error, len(all))
	var g errgroup.Group
	for i, l := range all {
		g.Go(func() error {
			found[i], errs[i] = l.query(ctx, swarm)
			return nil
		})
	}
	_ = g.Wait() // always nil: a failure on one network must not discard the other results
	out := slices.Concat(found...)
	if len(out) > 0 {
		return out, nil
	}
	return nil, errors.Join(errs...)
}

// query sends one mDNS query from an ephemeral port, so that the responses arrive by unicast.
func (l link) query(ctx context.Context, swarm string) ([]Neighbour, error) {
	question := new(dns.Msg)
	question.SetQuestion(service+"."+domain, dns.TypePTR)
	question.RecursionDesired = false
	data, err := question.Pack()
	if err != nil {
		return nil, err
	}
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(l.at, 0)))
	if err != nil {
		return nil, fmt.Errorf("nearby: send an mDNS query on %s: %w", l.iface.Name, err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) })()
	to := net.UDPAddrFromAddrPort(netip.AddrPortFrom(groups[l.at.Is4()], port))
	if l.at.Is6() {
		to.Zone = l.iface.Name
	}
	if _, err := c.WriteToUDP(data, to); err != nil {
		return nil, fmt.Errorf("nearby: send an mDNS query on %s: %w", l.iface.Name, err)
	}
	var out []Neighbour
	for buf := make([]byte, 9000); len(out) < maxFound; { // RFC 6762 §17
		size, from, err := c.ReadFromUDPAddrPort(buf)
		if err != nil {
			break // the deadline has passed
		}
		n, err := parse(buf[:size], from.Addr())
		if err != nil || n.Swarm != swarm || slices.Contains(out, n) {
			continue
		}
		if out = append(out, n); len(out) == 1 {
			cancel := time.AfterFunc(extraResponseWait, func() { _ = c.SetReadDeadline(time.Unix(1, 0)) }).Stop
			defer cancel()
		}
	}
	return out, nil
}
