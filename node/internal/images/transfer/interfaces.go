package transfer

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// errInterface means that a transfer was refused because it would use a forbidden interface.
var errInterface = errors.New("node: transfers are not allowed on this interface")

// An interfaceFilter restricts image transfers to certain network interfaces. It identifies a
// connection's interface by the local address.
type interfaceFilter struct {
	names []string // empty allows all interfaces
	// addrs returns an interface's current addresses, which change with the link state.
	addrs func(name string) ([]netip.Addr, error)
}

func newInterfaceFilter(names []string) *interfaceFilter {
	return &interfaceFilter{names, interfaceAddrs}
}

// interfaceAddrs returns an interface's addresses from the operating system.
func interfaceAddrs(name string) ([]netip.Addr, error) {
	i, err := net.InterfaceByName(name)
	if err != nil {
		return nil, err
	}
	list, err := i.Addrs()
	if err != nil {
		return nil, err
	}
	var out []netip.Addr
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p.Addr().Unmap())
		}
	}
	return out, nil
}

// unavailable returns an explanation if none of the allowed interfaces has an address. It returns
// "" if an allowed interface has an address, or if all interfaces are allowed.
func (w *interfaceFilter) unavailable() string {
	for _, name := range w.names {
		if have, err := w.addrs(name); err == nil && len(have) > 0 {
			return ""
		}
	}
	if len(w.names) == 0 {
		return ""
	}
	return "no IP address on interface " + strings.Join(w.names, " or ")
}

// allow returns nil if images may use a connection with the given local address.
func (w *interfaceFilter) allow(local net.Addr) error {
	if len(w.names) == 0 {
		return nil
	}
	at, err := netip.ParseAddrPort(local.String())
	if err != nil {
		return fmt.Errorf("%w: invalid local address %s: %w", errInterface, local, err)
	}
	var errs []error
	for _, name := range w.names {
		have, err := w.addrs(name)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
		if slices.Contains(have, at.Addr().Unmap().WithZone("")) {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("%w: %s is not an address of %s", errInterface, at.Addr(), strings.Join(w.names, " or ")), errors.Join(errs...))
}

// AllowsAddress reports whether transfer.interfaces lets images use a local IP address.
func (ts *Service) AllowsAddress(local netip.Addr) bool {
	return ts.interfaces.allow(net.TCPAddrFromAddrPort(netip.AddrPortFrom(local, 0))) == nil
}
