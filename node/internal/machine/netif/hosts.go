package netif

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
)

const (
	maxHosts     = 4
	maxHostBytes = 253 // RFC 1035, 2.3.4
)

// hostName matches a DNS name whose last label is not a number.
var hostName = regexp.MustCompile(`^([A-Za-z0-9_-]{1,63}\.)*[A-Za-z][A-Za-z0-9_-]{0,62}\.?$`)

// CheckHosts checks a list of further addresses of a machine: DNS names or IP addresses without ports.
func CheckHosts(hosts []string) error {
	if len(hosts) > maxHosts {
		return fmt.Errorf("%d addresses: expected at most %d", len(hosts), maxHosts)
	}
	for _, h := range hosts {
		ip, err := netip.ParseAddr(h)
		if err == nil && ip.Zone() == "" && !ip.IsUnspecified() && !ip.IsMulticast() || len(h) <= maxHostBytes && hostName.MatchString(h) {
			continue
		}
		if _, port, split := net.SplitHostPort(h); split == nil && port != "" && port[0] != '/' {
			return fmt.Errorf("%.80q: remove the port; other members use the ports on which this node listens", h)
		}
		return fmt.Errorf("%.80q: expected a DNS name or an IP address, such as base.example.org", h)
	}
	return nil
}
