package gossip

import (
	"errors"
	"net"
	"slices"
)

var errIgnored = errors.New("gossip: the host belongs to a revoked member")

// Ignore makes this node drop all gossip with the given IP addresses, in place of the previous ones.
// Use it for revoked members while their key is still accepted. Such a member cannot decrypt the
// responses to its probes, and would report all other members as failed. An address is not ignored
// while an admitted member has it too, for example behind NAT.
func (m *Membership) Ignore(hosts []string) { m.ignored.Store(new(slices.Clone(hosts))) }

// ignores reports whether Ignore applies to an address.
func (m *Membership) ignores(addr net.Addr) bool {
	hosts := m.ignored.Load()
	if hosts == nil || len(*hosts) == 0 || addr == nil {
		return false
	}
	a, err := parseAddrPort(addr.String())
	host := a.Addr().String()
	return err == nil && slices.Contains(*hosts, host) && !slices.ContainsFunc(m.table.all(), func(row Member) bool {
		return row.Host == host && (m.cfg.Admit == nil || m.cfg.Admit(row.Index, host))
	})
}
