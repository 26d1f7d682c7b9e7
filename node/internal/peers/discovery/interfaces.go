package discovery

import (
	"net/netip"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/model"
)

// A machine is an immutable snapshot of this machine's interfaces.
type machine struct {
	all []model.Interface
	// offered holds the interfaces that this node describes to members and uses for shortcuts.
	offered     []model.Interface
	description *description
	// source looks up the local address of the route to a "host:port".
	source func(addr string) (string, error)
}

// localInterface returns the interface whose local network contains host.
func localInterface(list []model.Interface, host netip.Addr) (model.Interface, bool) {
	return lists.Find(list, func(i model.Interface) bool {
		return i.Kind != model.InterfaceTunnel && i.Kind != model.InterfaceCellular && i.Prefix.Contains(host)
	})
}

// isLocal reports whether host is in the subnet of a local network. Another site may use the same
// subnet.
func (m *machine) isLocal(host netip.Addr) bool {
	_, ok := localInterface(m.all, host)
	return ok || host.IsLoopback()
}

// route returns the interface through which packets to host leave.
func (m *machine) route(host netip.Addr) (model.Interface, bool) {
	if !host.IsValid() || host.IsLoopback() || len(m.all) == 0 {
		return model.Interface{}, false
	}
	var best model.Interface
	for _, i := range m.all {
		if i.Prefix.Contains(host) && i.Prefix.Bits() > best.Prefix.Bits() {
			best = i
		}
	}
	if best.Prefix.IsValid() {
		return best, true
	}
	if len(m.all) == 1 {
		return m.all[0], true
	}
	source, err := m.source(netip.AddrPortFrom(host, gossipPort).String())
	if i := slices.IndexFunc(m.all, func(i model.Interface) bool { return i.Prefix.Addr().String() == source }); err == nil && i >= 0 {
		return m.all[i], true
	}
	return model.Interface{}, false
}

// physicalKind returns the kind of the interface that carries the traffic of via. A tunnel is
// assumed to use the default route.
func (m *machine) physicalKind(via model.Interface) model.InterfaceKind {
	return lists.First(append([]model.Interface{via}, m.all...), func(i model.Interface) bool { return !isTunnel(i) }).Kind
}

func (m *machine) has(host netip.Addr) bool {
	return slices.ContainsFunc(m.all, func(i model.Interface) bool { return i.Prefix.Addr() == host })
}

func isTunnel(i model.Interface) bool { return i.Kind == model.InterfaceTunnel }

// readMachine lists the interfaces, and applies the configuration to them. bound is the address
// that the node listens on, or the zero Addr for all addresses.
func readMachine(cfg *Config, bound netip.Addr) (m *machine, err error) {
	m = &machine{source: cfg.Network.Host}
	if n, ok := cfg.Network.(model.InterfaceNetwork); ok {
		m.all, err = n.Interfaces()
		m.all = slices.Clone(m.all)
	}
	for n := range m.all {
		i := &m.all[n]
		if kind, ok := cfg.InterfaceKinds[i.Name]; ok {
			i.Kind = kind
		}
		// A shortcut must not lead images to an interface that refuses them.
		allowed := isTunnel(*i) || len(cfg.TransferInterfaces) == 0 || slices.Contains(cfg.TransferInterfaces, i.Name)
		if allowed && (!bound.IsValid() || bound == i.Prefix.Addr()) {
			m.offered = append(m.offered, *i)
		}
	}
	m.description = describe(m.offered, cfg.Addresses)
	return m, err
}
