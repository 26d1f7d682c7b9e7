package fabric

import (
	"context"
	"fmt"
	"net"
	"slices"
)

// Renumber assigns the host a new address, as a new DHCP lease or another access point would. The
// address is 10.n.a.b, where n counts the changes. Open streams are not notified and stop carrying
// data.
func (h *Host) Renumber() error {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.renumbered == 255 {
		return fmt.Errorf("fabric: no address left for %q", h.name)
	}
	h.renumbered++
	delete(h.net.byIP, [4]byte(h.ip))
	h.ip = net.IPv4(10, byte(h.renumbered), h.ip[2], h.ip[3]).To4()
	h.net.byIP[[4]byte(h.ip)] = h
	for _, p := range h.ports.packets {
		if p.addr.IP.IsUnspecified() {
			p.src = &net.UDPAddr{IP: h.ip, Port: p.addr.Port}
		}
	}
	for _, w := range h.watchers {
		select {
		case w <- struct{}{}:
		default:
		}
	}
	return nil
}

// WatchAddress calls changed after each Renumber, until ctx ends.
func (h *Host) WatchAddress(ctx context.Context, changed func()) {
	notify := make(chan struct{}, 1)
	h.net.mu.Lock()
	h.watchers = append(h.watchers, notify)
	h.net.mu.Unlock()
	defer func() {
		h.net.mu.Lock()
		defer h.net.mu.Unlock()
		h.watchers = slices.DeleteFunc(h.watchers, func(w chan struct{}) bool { return w == notify })
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case <-notify:
			changed()
		}
	}
}

// addressGone reports whether the host at either end has changed its address since the stream was
// opened.
func (h *halfStream) addressGone() bool {
	if h.from.host == h.to.host {
		return false
	}
	return h.from.numbered != h.from.host.renumbered || h.to.numbered != h.to.host.renumbered
}
