package netsim

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
)

// shipWithAdversary ships a release while one machine is an adversary.
func shipWithAdversary(t *testing.T, fault, except string, seen func(*World, Note)) *runResult {
	text := strings.Replace(small, "count: 5", "count: 6", 1)
	s := runScenario(t, strings.Replace(text, "64KiB, shared", "4MiB, shared", 1)+`
story:
  - {at: 20s, ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [100%], soak: 1s, min_healthy: 3s, prefetch: all, install_deadline: 10s, batch: 6}}
faults: [`+fault+`]
expect: {active: "1.1", except: [`+except+`]}
`, seen)
	require.Empty(t, s.report.Unmet, "all have it in the end, the machine that was taken too")
	require.Empty(t, s.report.Violations)
	require.Nil(t, s.notes("", "lie-failed"))
	return s
}

// requireLied checks that the compromised machine performed at least one malicious action.
func (s *runResult) requireLied(name string) {
	s.t.Helper()
	require.Regexp(s.t, `malicious actions: [1-9]`, s.first(name, "lie-over", "").Text)
}

func TestAdversariesWithPieces(t *testing.T) {
	slowtest.Skip(t)
	for how, named := range map[string]bool{"corrupt": true, "stall": false, "false-have": false} {
		t.Run(how, func(t *testing.T) {
			s := shipWithAdversary(t, `{from: 0s, for: 60s, pick: cart-6, lie: {how: `+how+`}}`, "", nil)
			s.requireLied("cart-6")
			if named {
				require.NotEmpty(t, s.first("", "chunk-rejected", "cart-6 sent corrupt data"))
			} else {
				require.Empty(t, s.notes("", "chunk-rejected"))
			}
			for _, r := range s.allRobots() {
				if r.name != "cart-6" {
					require.Less(t, s.first(r.name, "commit", "1.1").At, s.first("cart-6", "lie-over", "").At, "nobody waits for the liar")
				}
			}
		})
	}
}

// False messages about orders, membership and health are rejected or harmless.
func TestAdversariesWithMessages(t *testing.T) {
	slowtest.Skip(t)
	for _, how := range []string{"stale-certificate", "forged-health", "forged-membership"} {
		t.Run(how, func(t *testing.T) {
			s := shipWithAdversary(t, `{from: 0s, for: 40s, pick: cart-6, lie: {how: `+how+`}}`, "", nil)
			s.requireLied("cart-6")
			if how == "forged-membership" {
				require.NotEmpty(t, s.first("operator", "clone", "two machines use the identity of"))
			}
		})
	}
}

// One voter signs conflicting orders, and another proposes unauthorized decisions.
func TestLyingVoters(t *testing.T) {
	slowtest.Skip(t)
	// The checker cannot see an adversary's leadership, so it would find no leader.
	for how, except := range map[string]string{"lying-voter": "", "captured-leader": "one-leader-at-last"} {
		t.Run(how, func(t *testing.T) {
			var taken string
			s := shipWithAdversary(t, `{at: 15s, for: 30s, pick: leader, lie: {how: `+how+`}}`, except, func(w *World, n Note) {
				if n.Kind == "lie" {
					taken = n.Machine
					if strings.Contains(n.Text, "is leader") {
						taken += " leads"
					}
				}
			})
			s.requireLied(strings.Fields(taken)[0])
			require.Equal(t, how == "captured-leader", strings.HasSuffix(taken, " leads"))
		})
	}
}

// The honest voters elect leaders and make decisions during and after the attack.
func TestVotersIgnoreAForgedMaximumTerm(t *testing.T) {
	slowtest.Skip(t)
	s := shipWithAdversary(t, `{at: 15s, for: 30s, pick: leader, lie: {how: last-term}}`, "", nil)
	s.requireLied("")
}

func TestOutsiderIsAdmittedNowhere(t *testing.T) {
	slowtest.Skip(t)
	s := shipWithAdversary(t, `{from: 10s, for: 40s, lie: {how: stranger-raft}}`, "", nil)
	require.Regexp(t, `connection attempts: [1-9]`, s.first("", "stranger", "connection attempts").Text)
}
