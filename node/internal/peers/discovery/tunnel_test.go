package discovery

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/model"
)

func TestTunnelIsAdvertisedIfItReachesMoreMembers(t *testing.T) {
	lan, tunnel := twoInterfaces[0], twoInterfaces[2]
	type member struct {
		host  string
		entry directoryEntry
	}
	var (
		remote  = member{"10.8.0.21", directoryEntry{}}
		both    = member{"192.168.1.11", directoryEntry{description: describe(twoInterfaces, nil), offered: &description{}}}
		lanOnly = member{"192.168.1.12", directoryEntry{description: describe(twoInterfaces[:1], nil)}}
		older   = member{"192.168.1.13", directoryEntry{refused: true}}
		asked   = member{"192.168.1.14", directoryEntry{offered: &description{}}}
		unasked = member{"192.168.1.15", directoryEntry{}}
		silent  = member{"192.168.1.16", directoryEntry{failed: true}}
		stale   = member{"172.20.0.5", directoryEntry{}} // only the default route leads there
	)
	for name, c := range map[string]struct {
		members       []member
		enters, stays bool
	}{
		"one site":                            {[]member{both, both}, false, false},
		"the first robot of a second site":    {[]member{both, both, both, remote}, true, true},
		"remote access to a base station":     {[]member{lanOnly, lanOnly, remote}, false, false},
		"older builds on the local network":   {[]member{older, older, remote}, false, false},
		"a tie":                               {[]member{lanOnly, remote}, false, true},
		"responses are outstanding":           {[]member{asked, asked, remote}, false, true},
		"members of another site's subnet":    {[]member{silent, silent, remote}, true, true},
		"a sample without the tunnel":         {[]member{lanOnly, unasked, unasked, unasked, remote, remote}, false, false},
		"a sample with the tunnel":            {[]member{both, unasked, unasked, unasked, remote}, true, true},
		"outdated addresses in another range": {[]member{stale, stale}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPaths(&Config{Cluster: &cluster.State{}}, nil)
			m := &machine{all: twoInterfaces, source: func(string) (string, error) { return "10.8.0.7", nil }}
			var keys []envelope.Key
			var peers []peer
			var routes []model.Interface
			for i, o := range c.members {
				key, at := envelope.Key{byte(i)}, netip.MustParseAddrPort(o.host+":7946")
				via, _ := m.route(at.Addr())
				keys, peers, routes = append(keys, key), append(peers, peer{gossip: at, online: true}), append(routes, via)
				p.directory.entries[key] = o.entry
			}
			here, inside := lan.Prefix.Addr(), tunnel.Prefix.Addr()
			e := &evidence{own: []netip.Addr{here, inside}, connected: map[netip.Addr]int{here: 3}, tunnel: p.count(m, tunnel, keys, peers, routes)}
			for from, want := range map[netip.Addr]bool{here: c.enters, inside: c.stays} {
				s := selector{current: from, confirmed: true}
				require.Equal(t, want, s.observe(time.Time{}, time.Minute, e) == inside, "from %s: %+v", from, e.tunnel)
			}
		})
	}
}
