package discovery

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/node/internal/machine/netif"
	"github.com/starling-swarm/starling/node/internal/peers/network"
)

const (
	// addressesProtocol exchanges descriptions: the request holds the requester's, and the response
	// the responder's.
	addressesProtocol = "/starling/addresses/1"

	maxDescriptionBytes   = 2 << 10
	maxDescribedAddresses = 12
	maxKindBytes          = 16
)

// A description lists all addresses of one member. Only that member can send it.
type description struct {
	_         struct{}           `cbor:",toarray"`
	Addresses []describedAddress `json:"addresses"`         // the interface with the default route first
	Further   []string           `json:"further,omitempty"` // hosts that are on no interface
}

type describedAddress struct {
	_    struct{}              `cbor:",toarray"`
	Host string                `json:"host"`
	Kind network.InterfaceKind `json:"kind,omitempty"` // later builds may send other kinds
}

// describe returns the description of a machine. It lists one address per interface and IP version,
// because an interface may have many temporary IPv6 addresses.
func describe(interfaces []network.Interface, further []string) *description {
	d := &description{Addresses: []describedAddress{}, Further: append([]string{}, further...)}
	for n, i := range interfaces {
		same := func(o network.Interface) bool {
			return o.Name == i.Name && o.Prefix.Addr().Is4() == i.Prefix.Addr().Is4()
		}
		if !slices.ContainsFunc(interfaces[:n], same) && len(d.Addresses) < maxDescribedAddresses {
			d.Addresses = append(d.Addresses, describedAddress{Host: i.Prefix.Addr().String(), Kind: i.Kind})
		}
	}
	return d
}

func decodeDescription(data []byte) (*description, error) {
	d := &description{}
	err := canonical.Decode(data, maxDescriptionBytes, d)
	if err == nil {
		err = d.check()
	}
	if err != nil {
		return nil, fmt.Errorf("decode a member's addresses: %w", err)
	}
	return d, nil
}

func (d *description) check() error {
	if len(d.Addresses) > maxDescribedAddresses {
		return fmt.Errorf("%d addresses, the limit is %d", len(d.Addresses), maxDescribedAddresses)
	}
	for _, a := range d.Addresses {
		if ip, err := netip.ParseAddr(a.Host); err != nil || ip.Zone() != "" || len(a.Kind) > maxKindBytes {
			return fmt.Errorf("invalid address %.50q of kind %.20q", a.Host, a.Kind)
		}
	}
	return netif.CheckHosts(d.Further)
}

// The following methods accept a nil description, which lists nothing.

func (d *description) equal(o *description) bool {
	return d == o || d != nil && o != nil && slices.Equal(d.Addresses, o.Addresses) && slices.Equal(d.Further, o.Further)
}

func (d *description) further() []string {
	if d == nil {
		return nil
	}
	return d.Further
}

// addresses returns the addresses on tunnels, or all others.
func (d *description) addresses(tunnels bool) (out []netip.Addr) {
	if d == nil {
		return nil
	}
	for _, a := range d.Addresses {
		if ip, err := netip.ParseAddr(a.Host); err == nil && (a.Kind == network.InterfaceTunnel) == tunnels {
			out = append(out, ip)
		}
	}
	return out
}

// physicalKind returns the kind of the physical interface that carries the traffic of host.
func (d *description) physicalKind(host netip.Addr) network.InterfaceKind {
	if d == nil {
		return ""
	}
	text := host.String()
	i := slices.IndexFunc(d.Addresses, func(a describedAddress) bool { return a.Host == text })
	if i >= 0 && d.Addresses[i].Kind == network.InterfaceTunnel {
		i = slices.IndexFunc(d.Addresses, func(a describedAddress) bool { return a.Kind != network.InterfaceTunnel })
	}
	if i < 0 {
		return ""
	}
	return d.Addresses[i].Kind
}
