package dnssd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"strings"

	"github.com/hashicorp/mdns"
)

// Advertise advertises this member on the local networks until ctx ends. The name must be unique on
// those networks. A value on the channel changed signals that the network interfaces may have
// changed.
func Advertise(ctx context.Context, name string, n Neighbour, changed <-chan struct{}, log *slog.Logger) {
	for ctx.Err() == nil {
		servers, err := serve(name, n)
		if err != nil {
			log.Info("cannot advertise this machine on the local network; other machines need its address", "err", err)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
		for _, s := range servers {
			_ = s.Shutdown() // always returns nil
		}
	}
}

// serve starts an mDNS responder on each interface.
func serve(name string, n Neighbour) ([]*mdns.Server, error) {
	all, err := links()
	if err != nil {
		return nil, err
	}
	ips := map[string][]net.IP{}
	by := map[string]*net.Interface{}
	for _, l := range all {
		ips[l.iface.Name] = append(ips[l.iface.Name], l.at.AsSlice())
		by[l.iface.Name] = l.iface
	}
	var out []*mdns.Server
	var errs []error
	for iface, i := range by {
		zone, err := newZone(name, n, ips[iface])
		if err == nil {
			var s *mdns.Server
			if s, err = mdns.NewServer(&mdns.Config{Zone: zone, Iface: i, Logger: log.New(io.Discard, "", 0)}); err == nil {
				out = append(out, s)
				continue
			}
		}
		errs = append(errs, fmt.Errorf("nearby: start the mDNS responder on %s: %w", iface, err))
	}
	return out, errors.Join(errs...)
}

// maxLabelBytes is the longest DNS label (RFC 1035, 2.3.4).
const maxLabelBytes = 63

// newZone returns a member's DNS records. The DNS-SD instance name must be a single label (RFC
// 6763, 4.3). Dots in the name are therefore escaped, and a long name is shortened and ends in a
// hash. Find ignores the instance name.
func newZone(name string, n Neighbour, ips []net.IP) (*mdns.MDNSService, error) {
	label := name
	if len(label) > maxLabelBytes {
		sum := sha256.Sum256([]byte(name))
		suffix := fmt.Sprintf("-%x", sum[:4])
		label = label[:maxLabelBytes-len(suffix)] + suffix
	}
	label = strings.ReplaceAll(label, ".", `\.`)
	return mdns.NewMDNSService(label, service, domain, name+"."+domain, int(n.Bulk), ips, n.txtRecord())
}
