package dnssd

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// answer returns a member's mDNS response.
func answer(t testing.TB, name string, n Neighbour) []byte {
	ips := []net.IP{net.ParseIP("10.0.0.9"), net.ParseIP("fd00::9")}
	zone, err := newZone(name, n, ips)
	require.NoError(t, err)
	m := &dns.Msg{MsgHdr: dns.MsgHdr{Response: true}, Answer: zone.Records(dns.Question{Name: service + "." + domain, Qtype: dns.TypePTR})}
	data, err := m.Pack()
	require.NoError(t, err)
	return data
}

func TestParse(t *testing.T) {
	want := Neighbour{Swarm: "orchard.abc", Member: 12, Bulk: 7947, Gossip: 7946}
	data := answer(t, "r07.orchard.abc", want)
	want.Host = netip.MustParseAddr("10.0.0.7")
	got, err := parse(data, want.Host)
	require.NoError(t, err)
	require.Equal(t, want, got, "where it came from leads here")

	want.Host = netip.MustParseAddr("fd00::9")
	got, err = parse(data, netip.MustParseAddr("fe80::1%eth0"))
	require.NoError(t, err)
	require.Equal(t, want, got, "an address that needs a zone is of no use to others")
}

func TestInstanceNameIsOneLabel(t *testing.T) {
	long := strings.Repeat("r", 32) + "." + strings.Repeat("s", 31)
	seen := map[string]bool{}
	for _, name := range []string{"r07.orchard.abc", long + "1", long + "2"} {
		var m dns.Msg
		require.NoError(t, m.Unpack(answer(t, name, Neighbour{Swarm: "orchard.abc", Bulk: 1, Gossip: 2})))
		labels := dns.SplitDomainName(m.Answer[0].(*dns.PTR).Ptr)
		require.Equal(t, []string{"_starling", "_tcp", "local"}, labels[1:])
		seen[labels[0]] = true
	}
	require.Len(t, seen, 3)
}

func TestParseAcceptsUnescapedNamesOfOlderNodes(t *testing.T) {
	want := Neighbour{Swarm: "orchard.abc", Host: netip.MustParseAddr("10.0.0.7"), Bulk: 1, Gossip: 2}
	var m dns.Msg
	require.NoError(t, m.Unpack(answer(t, "r07.orchard.abc", want)))
	for _, record := range m.Answer {
		record.Header().Name = strings.ReplaceAll(record.Header().Name, `\`, "")
	}
	data, err := m.Pack()
	require.NoError(t, err)
	got, err := parse(data, want.Host)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func FuzzParse(f *testing.F) {
	f.Add(answer(f, "r07", Neighbour{Swarm: "orchard.abc", Bulk: 7947, Gossip: 7946}))
	f.Add([]byte("nonsense"))
	f.Fuzz(func(t *testing.T, data []byte) {
		n, err := parse(data, netip.MustParseAddr("10.0.0.7"))
		if err != nil {
			require.Zero(t, n)
			return
		}
		require.True(t, n.Swarm != "" && n.Bulk != 0 && n.Gossip != 0 && n.Host.IsValid())
	})
}
