//go:build linux

package machines

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// firewall replaces the rules of one hook in a running machine's namespace.
func (m *Machine) firewall(hook, rules string) {
	m.lab.t.Helper()
	table := fmt.Sprintf("table inet test {}\ndelete table inet test\ntable inet test {\nchain c {\ntype filter hook %s priority 0\n%s\n}\n}\n", hook, rules)
	m.lab.command(table, "ip", "netns", "exec", m.id, "nft", "-f", "-")
}

// prints runs a command until its output and exit code match the regular expressions.
func (m *Machine) prints(line string, code int, patterns ...string) {
	m.lab.t.Helper()
	var out string
	m.lab.Until(2*time.Minute, m.Name+": "+line, func() error {
		out = m.Run(line + ` 2>&1 </dev/null; echo "exit code $?"`)
		for _, p := range append(patterns, fmt.Sprintf("exit code %d$", code)) {
			if !regexp.MustCompile("(?m)" + p).MatchString(out) {
				return fmt.Errorf("no match for %q in:\n%s", p, out)
			}
		}
		return nil
	})
	m.lab.t.Logf("%s$ %s\n%s", m.Name, line, out)
}

// TestDoctor breaks the network in several ways, and checks what doctor and ship report. r3 is in
// another subnet, behind a router.
func TestDoctor(t *testing.T) {
	l := New(t)
	if testing.Short() {
		t.Skip("only without -short")
	}
	t.Parallel()
	s, field := newSwarm(l, 2), l.Switch()
	for _, m := range s.all() {
		m.Gateway("10.77.0.254")
	}
	router := l.Plain("router").Plug(s.yard, "10.77.0.254/24").Plug(field, "10.88.0.254/24")
	s.robots = append(s.robots, l.Machine("r3").Plug(field, "10.88.0.13/24").Gateway("10.88.0.254"))
	l.Boot(append(s.all(), router)...)
	router.Forward()
	l.ip("-n", router.id, "route", "add", "blackhole", "default")
	laptop, r1, r2, r3 := s.laptop, s.robots[0], s.robots[1], s.robots[2]
	s.found()
	s.build("1.0")

	const ship = "starling ship ./build --version 1.0" // without a terminal, it stops before signing
	const blockedBulk = `^warning: no member .* cannot connect to TCP port 7947 \(bulk\) of this machine; .*starling doctor$`
	laptop.firewall("input", "tcp dport 7947 drop")
	laptop.prints(ship, 2, blockedBulk)
	laptop.CopyTo("invite.json", router)
	router.prints("starling doctor --invite invite.json", 1, `^error +ports +cannot reach the operator's node at 10.77.0.1:7947: no response`)
	laptop.firewall("input", "")
	router.prints("starling doctor --invite invite.json", 0, `^ok +ports +the operator's node responds at 10.77.0.1:7947$`)

	laptop.Type("starling bootstrap --voters 3 --yes")
	s.wholeAgain("at first")
	laptop.prints("starling doctor", 0, `all ports are open in both directions between \S+ and r1, r2, r3$`, `^ok +voters`, `^ok +mtu`)
	laptop.prints("starling doctor r2", 0, `^ok +disk .* free on .*r2$`, `^ok +engine .* r2$`)
	require.NotContains(t, laptop.Run(ship+" 2>&1 </dev/null || true"), "starling doctor")

	laptop.firewall("input", "tcp dport 7947 drop")
	r1.firewall("input", "udp dport 7948 drop")
	r2.firewall("input", "udp dport 7946 drop")
	laptop.prints("starling doctor", 1, `^error +ports +r1, r2, r3 cannot reach TCP port 7947 \(bulk\)`,
		`^error +ports +gossip \(UDP\) gets no response between \S+ and r2,`, `^warning +ports .* UDP port 7948 \(freeze service\) of r1:`)
	laptop.prints(ship, 2, blockedBulk)
	for _, m := range []*Machine{laptop, r1, r2} {
		m.firewall("input", "")
	}

	router.firewall("output", "icmp type destination-unreachable drop")
	for subnet, card := range map[string]string{"10.77.0.0/24": "eth0", "10.88.0.0/24": "eth1"} {
		l.ip("-n", router.id, "route", "replace", subnet, "dev", card, "mtu", "lock", "1240")
	}
	laptop.prints("starling doctor r3", 1, `^error +mtu +packets of more than about 1200 bytes are silently dropped between \S+ and r3`)
	router.firewall("output", "")
	laptop.prints("starling doctor r3", 0, `^ok +mtu`)

	l.NAT(s.yard, "10.77.0.253/24").Hide(laptop)
	laptop.prints("starling doctor", 0, `^note +relays +relays for \S+ \(outbound-only, behind NAT at 10.77.0.253\): r1 and r2;`,
		`^ok +ports +\S+ reaches r3 through relays$`) // the NAT router has no route to r3
	require.NotContains(t, laptop.Run(ship+" 2>&1 </dev/null || true"), "starling doctor")

	laptop.Run("rm invite.json")
	laptop.Type(s.readme(makeInvite))
	laptop.CopyTo("invite.json", router)
	router.prints("starling doctor --invite invite.json", 0, `^ok +ports +the operator's node responds at 10.77.0.1[12]:7947`) // a relay

	r3.Run("sudo systemctl stop starlingd")
	r3.prints("sudo starling doctor", 7, `^error +node `, `^ok +disk `)
	r1.prints("sudo starling doctor", 0, `^warning +ports +r1 cannot reach r3: connection refused`)
}
