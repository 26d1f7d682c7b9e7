package fabric

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/starling-swarm/starling/artifacts/async"
)

// Renumber assigns the host a new address, as a new DHCP lease or another access point would. On the
// backbone, the address is 10.n.a.b, where n counts the changes. At a site, it is in the site's
// subnet. Open streams are not notified and stop carrying data.
func (h *Host) Renumber() error {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.site != nil {
		delete(h.site.leases, h)
		ip, err := h.site.lease(h)
		if err == nil {
			h.setAddress(h.site, ip)
		}
		return err
	}
	if int(h.backboneIP[1]) >= 255-h.net.routedSites {
		return fmt.Errorf("fabric: no address left for %q", h.name)
	}
	h.backboneIP[1]++
	h.setAddress(nil, h.backboneIP)
	return nil
}

// setAddress gives h an address at a site, and notifies the watchers.
func (h *Host) setAddress(s *site, ip [4]byte) {
	delete(h.localHosts(), [4]byte(h.ip))
	h.site, h.ip = s, ip[:]
	h.localHosts()[ip] = h
	h.renumbered++
	for _, p := range h.ports.packets {
		if p.addr.IP.IsUnspecified() {
			p.src = &net.UDPAddr{IP: h.ip, Port: p.addr.Port}
		}
	}
	for _, w := range h.watchers {
		async.Signal(w)
	}
}

// WatchAddress calls changed after each change of the address, until ctx ends.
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
