//go:build linux

package machines

import (
	"encoding/json"
	"os"
	"strings"
)

// wireGuardGuide returns the configuration from the guide that begins with the given comment.
func (l *Lab) wireGuardGuide(title string) string {
	l.t.Helper()
	text, err := os.ReadFile("../../docs/guides/sites.md")
	_, rest, found := strings.Cut(string(text), "```ini\n# "+title+"\n")
	if !found {
		l.t.Fatalf("the WireGuard guide has no configuration %q: %v", title, err)
	}
	config, _, _ := strings.Cut(rest, "```")
	return config
}

func (l *Lab) wireGuardKeys() (private, public string) {
	l.t.Helper()
	private = l.command("", "wg", "genkey")
	return strings.TrimSpace(private), strings.TrimSpace(l.command(private, "wg", "pubkey"))
}

// WireGuard starts the interface wg0 of a running machine. The pairs hold placeholders in config and
// their values. It runs the host's wg-quick in the machine's network namespace.
func (m *Machine) WireGuard(config string, pairs ...string) {
	m.lab.t.Helper()
	path := m.dir("wg0.conf")
	m.must(os.WriteFile(path, []byte(strings.NewReplacer(pairs...).Replace(config)), 0o600))
	// wireguard-go names its control socket after the interface, and keeps its output open.
	const up = `mkdir -p /run/wireguard && mount -t tmpfs tmpfs /run/wireguard && wg-quick up "$0" >"$0.log" 2>&1 || { cat "$0.log" >&2; exit 1; }`
	m.lab.command("", "ip", "netns", "exec", m.id, "sh", "-c", up, path)
}

// countForwarded makes a router count the packets that it forwards from or to a TCP port. The result
// returns their bytes so far, without and with the IP and TCP headers.
func (m *Machine) countForwarded(port string) func() (payload, total int64) {
	m.lab.t.Helper()
	m.lab.command(`table ip usage {
counter forwarded {}
chain forward {
type filter hook forward priority 0
tcp sport `+port+` counter name forwarded
tcp dport `+port+` counter name forwarded
}
}
`, "ip", "netns", "exec", m.id, "nft", "-f", "-")
	return func() (payload, total int64) {
		m.lab.t.Helper()
		var list struct {
			Nftables []struct {
				Counter struct{ Packets, Bytes int64 }
			}
		}
		m.must(json.Unmarshal([]byte(m.lab.command("", "ip", "netns", "exec", m.id, "nft", "--json", "list", "counter", "ip", "usage", "forwarded")), &list))
		const headerBytes = 52 // IPv4, and TCP with timestamps
		c := list.Nftables[len(list.Nftables)-1].Counter
		return c.Bytes - headerBytes*c.Packets, c.Bytes
	}
}
