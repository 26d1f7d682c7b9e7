package netsim

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
)

// takenForDead lists the running members that another running member does not consider alive.
func (w *World) takenForDead() (list []string) {
	for _, m := range w.machines() {
		l := m.running()
		if l == nil || w.observer.isRevoked(m.name) {
			continue
		}
		for _, n := range l.node.Nodes().Nodes {
			if of := w.machineNamed(string(n.ID)); n.State != gossip.Alive.String() && !n.Revoked && of != nil && of.running() != nil {
				list = append(list, fmt.Sprintf("%s takes %s for %s", m.name, n.ID, n.State))
			}
		}
	}
	return list
}

// watchGossip polls takenForDead ten times a second, from the first revocation on, for the duration
// lasts. It returns when each entry first appeared.
func watchGossip(t *testing.T, text string, lasts time.Duration) (*runResult, map[string]time.Duration) {
	seen, begun := map[string]time.Duration{}, false
	s := runScenario(t, text, func(w *World, n Note) {
		if begun || n.Kind != "step" {
			return
		}
		begun = true
		go func() {
			for since := time.Now(); time.Since(since) < lasts; time.Sleep(100 * time.Millisecond) {
				for _, text := range w.takenForDead() {
					if _, ok := seen[text]; !ok {
						seen[text] = time.Since(since)
					}
				}
			}
		}()
	})
	require.True(t, begun)
	require.Empty(t, s.report.Unmet)
	return s, seen
}

// A new gossip key is distributed before any member encrypts with it, so members that receive it
// later stay connected. The revoked robots keep running, and report all other members as failed.
func TestGossipKeyRotationMarksNoMemberDead(t *testing.T) {
	slowtest.Skip(t)
	s, seen := watchGossip(t, small+`
story:
  - {at: 1m, revoke: cart-5}
  - {at: 90s, revoke: cart-4}
  - {at: 170s, label: {pick: cart-2, set: {role: guard}}}
`, 280*time.Second)
	require.Empty(t, seen)
	for _, name := range []string{"operator", "cart-1", "cart-2", "cart-3"} {
		data, err := os.ReadFile(filepath.Join(s.dir, name, "membership"))
		require.NoError(t, err)
		var known struct {
			Keys   [][]byte `json:"gossip_keys"`
			Newest int      `json:"gossip_key"`
		}
		require.NoError(t, json.Unmarshal(data, &known))
		require.Equal(t, 3, known.Newest)
		require.Len(t, known.Keys, 1, "%s has forgotten the keys that revoked members hold", name)
	}
}

// Distributing a new key takes 90 s on a LAN. Meanwhile a joining robot can read messages under the
// old key, and a restarted robot stays visible to all.
func TestJoinDuringAGossipKeyRotation(t *testing.T) {
	knows, wrong := 0, []string{"nobody looked"}
	s := runScenario(t, `
name: join
about: A test.
seed: 5
duration: 6m
fleet: [{name: cart, count: 5, device: {boot: 1s}}, {name: late, count: 1, late: true, device: {boot: 1s}}]
releases:
  - {version: "1.0", size: 64KiB}
story:
  - {at: 2m, revoke: cart-5}
  - {at: 130s, invite: {groups: late}}
  - {at: 4m, label: {pick: cart-2, set: {role: guard}}}
faults:
  - {at: 125s, pick: cart-2, crash: {restart: 2s}}
`, func(w *World, n Note) {
		if n.Kind == "step" && strings.Contains(n.Text, "invite") {
			go func() {
				time.Sleep(40 * time.Second) // longer than failure detection, shorter than the key change
				knows, wrong = len(w.machineNamed("late-1").running().node.Nodes().Nodes), w.takenForDead()
			}()
		}
	})
	require.Empty(t, s.report.Unmet)
	require.Equal(t, 7, knows, "six carts and the operator's node")
	require.Empty(t, wrong)
}

// Non-voters that were partitioned during a key change get the new key when they return, although
// the swarm has dropped their old key.
func TestPartitionedRobotsGetTheNewGossipKey(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, `
name: back
about: A test.
seed: 5
duration: 5m
world: {profile: local}
fleet: [{name: cart, count: 8, device: {boot: 1s}}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB, shared: 50%}
story:
  - {at: 40s, revoke: cart-8}
  - {at: 150s, ship: {version: "1.1", install_deadline: 5m, waves: [100%]}}
faults:
  - {at: 30s, for: 90s, partition: {groups: [2 of robots but voters cart-8]}}
expect: {active: "1.1", left_behind: 1}
`, nil)
	require.Empty(t, s.report.Violations)
	require.Empty(t, s.report.Unmet)
}

// A revocation that has not reached the voters says so, and is merged when the laptops meet.
func TestRevokeReportsMissingConfirmation(t *testing.T) {
	texts := map[string]string{}
	runScenario(t, strings.Replace(small, "3m", "70s", 1)+`
to_the_end: true
operators: [{name: laptop}, {name: second}]
faults: [{at: 30s, for: 30s, partition: {groups: [second]}}]
`, func(w *World, n Note) {
		if n.Kind != "fault" {
			return
		}
		go func() {
			for _, x := range [][2]string{{"second", "cart-4"}, {"laptop", "cart-5"}} {
				out, err := w.machineNamed(x[0]).running().node.Revoke(context.Background(), member.ID(x[1]))
				if assert.NoError(t, err) {
					w.observer.revoke(x[1])
					texts[x[0]] = out.Text
				}
			}
		}()
	}).first("laptop", "merged", "revoked: cart-4")
	require.Contains(t, texts["second"], "The voters have not confirmed the revocation yet")
	require.Contains(t, texts["laptop"], "cart-5 is revoked")
	require.NotContains(t, texts["laptop"], "not confirmed")
}
