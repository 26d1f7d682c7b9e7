package checkup

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestObstacleNamesTheCause(t *testing.T) {
	for _, c := range []struct {
		name              string
		relayed, starting bool
		path              Path
		want              string // part of the cause, "" if there is none, or "unknown"
	}{
		{name: "open", path: Path{Request: OK, Inbound: Ports{Bulk: OK, Control: Timeout}}},
		{name: "no response", path: Path{Request: Timeout}, want: "unknown"},
		{name: "rate-limited", path: Path{Request: OK}, want: "unknown"},
		{name: "bulk port", path: Path{Request: OK, Inbound: Ports{Bulk: Timeout, Control: OK}}, want: "%s cannot connect to TCP port 7947"},
		{name: "own interfaces", path: Path{Request: Unsupported, ExcludedHere: true}, want: "transfer.interfaces on this machine"},
		{name: "its interfaces", path: Path{Request: OK, ExcludedThere: true, Inbound: Ports{Bulk: OK}}, want: "transfer.interfaces on %s"},
		{name: "older", path: Path{Request: Unsupported, Outbound: Ports{GossipUDP: OK}}},
		{name: "older, behind NAT", path: Path{Request: Unsupported, Outbound: Ports{GossipUDP: Timeout}}, want: "too old"},
		{name: "older, relayed", relayed: true, path: Path{Request: Unsupported, Outbound: Ports{Bulk: OK}}, want: "too old"},
		{name: "relayed", relayed: true, path: Path{Request: OK, Outbound: Ports{Bulk: OK}}},
		{name: "relayed, its bulk port", relayed: true, path: Path{Request: OK, Outbound: Ports{Bulk: Refused}}, want: "(bulk) of %s"},
		{name: "both relayed", relayed: true, path: Path{Request: OK}, want: "unknown"},
		{name: "not relayed", path: Path{Request: OK, Inbound: Ports{Bulk: Timeout, Control: Timeout}}, want: "does not use relays"},
		{name: "not relayed yet", starting: true, path: Path{Request: OK, Inbound: Ports{Bulk: Timeout, Control: Timeout}}, want: "unknown"},
	} {
		why, known := obstacle(Member{BulkPort: 7947, Relayed: c.relayed}, c.path, c.starting)
		if !known {
			why = "unknown"
		}
		require.Contains(t, why, c.want, c.name)
		require.Equal(t, c.want == "", why == "", "%s: %s", c.name, why)
	}
}

func TestSamplePrefersTheMembersThatMatter(t *testing.T) {
	all := []Member{
		{ID: "relay", Online: true}, {ID: "voter", Voter: true}, {ID: "base", Role: "base", Online: true},
		{ID: "relayed", Online: true, Relayed: true}, {ID: "laptop", Role: "operator"},
	}
	for i := range 100 {
		all = append(all, Member{ID: member.ID(fmt.Sprint("on", i)), Online: true}, Member{ID: member.ID(fmt.Sprint("off", i))})
	}
	var kinds []string
	for _, m := range sample(all, []member.ID{"relay"}, 8) {
		kinds = append(kinds, strings.TrimRight(string(m.ID), "0123456789"))
	}
	require.Equal(t, []string{"relay", "voter", "base", "relayed", "off", "off", "on", "on"}, kinds)
	require.Len(t, sample(all[4:5], nil, 8), 1, "an offline laptop is checked if there is no other member")
}

func TestClockOffsetIgnoresTheRoundTrip(t *testing.T) {
	require.Zero(t, clockOffset(1900, 1000, 2000))
	require.EqualValues(t, 3000, clockOffset(5000, 1000, 2000))
	require.EqualValues(t, -600, clockOffset(400, 1000, 2000))
}

func TestEachMemberHasItsOwnRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rs Responder
		for range probeBurst {
			require.True(t, rs.allow(1))
		}
		require.False(t, rs.allow(1))
		require.True(t, rs.allow(2))
		time.Sleep(probeInterval)
		require.True(t, rs.allow(1))
	})
}

var (
	someDescription = description{messageFormat, 1, "::1", true, true, []member.Index{3}, &Machine{new(true), 4, 5, 6, "a", "b", "c", true}}
	somePorts       = portsResponse{messageFormat, Ports{OK, OK, Refused, OK, "", Timeout, 1280}}
)

// Other builds reject a message with another field.
func TestMessagesNeverChange(t *testing.T) {
	for want, message := range map[string]any{
		"a2000101f5":   describeRequest{messageFormat, true},
		"a2000101181f": portsRequest{messageFormat, probeBulk | probeControl | probeGossip | probeFreeze | probeMTU},
		"a70001010102633a3a3103f504f505810306a800f501040205030604616105616206616307f5":       someDescription,
		"a2000101a700626f6b01626f6b02677265667573656403626f6b0460056774696d656f757406190500": somePorts,
	} {
		require.Equal(t, want, hex.EncodeToString(canonical.Encode(message)))
	}
}

func FuzzResponses(f *testing.F) {
	f.Add(canonical.Encode(someDescription))
	f.Add(canonical.Encode(somePorts))
	f.Add(canonical.Encode(portsResponse{messageFormat, Ports{Bulk: "\x1b[2J"}}))
	f.Add(canonical.Encode(description{Format: messageFormat, SeenAt: "fe80::1%\x1b"}))
	f.Add(canonical.Encode(description{Format: messageFormat, Machine: &Machine{EngineError: "\x1b[2J"}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := describeProtocol.Decode(data); err == nil {
			require.NotContains(t, fmt.Sprint(d.SeenAt, d.Machine), "\x1b")
		}
		if p, err := portsProtocol.Decode(data); err == nil {
			require.NotContains(t, fmt.Sprint(p), "\x1b")
		}
	})
}
