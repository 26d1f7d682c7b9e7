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
	"github.com/starling-swarm/starling/node/model"
)

func TestObstacleNamesTheCause(t *testing.T) {
	for _, c := range []struct {
		name              string
		relayed, starting bool
		path              model.CheckupPath
		want              string // part of the cause, "" if there is none, or "unknown"
	}{
		{name: "open", path: model.CheckupPath{Request: model.CheckupOK, Inbound: model.CheckupPorts{Bulk: model.CheckupOK, Control: model.CheckupTimeout}}},
		{name: "no response", path: model.CheckupPath{Request: model.CheckupTimeout}, want: "unknown"},
		{name: "rate-limited", path: model.CheckupPath{Request: model.CheckupOK}, want: "unknown"},
		{name: "bulk port", path: model.CheckupPath{Request: model.CheckupOK, Inbound: model.CheckupPorts{Bulk: model.CheckupTimeout, Control: model.CheckupOK}}, want: "%s cannot connect to TCP port 7947"},
		{name: "own interfaces", path: model.CheckupPath{Request: model.CheckupUnsupported, ExcludedHere: true}, want: "transfer.interfaces on this machine"},
		{name: "its interfaces", path: model.CheckupPath{Request: model.CheckupOK, ExcludedThere: true, Inbound: model.CheckupPorts{Bulk: model.CheckupOK}}, want: "transfer.interfaces on %s"},
		{name: "older", path: model.CheckupPath{Request: model.CheckupUnsupported, Outbound: model.CheckupPorts{GossipUDP: model.CheckupOK}}},
		{name: "older, behind NAT", path: model.CheckupPath{Request: model.CheckupUnsupported, Outbound: model.CheckupPorts{GossipUDP: model.CheckupTimeout}}, want: "too old"},
		{name: "older, relayed", relayed: true, path: model.CheckupPath{Request: model.CheckupUnsupported, Outbound: model.CheckupPorts{Bulk: model.CheckupOK}}, want: "too old"},
		{name: "relayed", relayed: true, path: model.CheckupPath{Request: model.CheckupOK, Outbound: model.CheckupPorts{Bulk: model.CheckupOK}}},
		{name: "relayed, its bulk port", relayed: true, path: model.CheckupPath{Request: model.CheckupOK, Outbound: model.CheckupPorts{Bulk: model.CheckupRefused}}, want: "(bulk) of %s"},
		{name: "both relayed", relayed: true, path: model.CheckupPath{Request: model.CheckupOK}, want: "unknown"},
		{name: "not relayed", path: model.CheckupPath{Request: model.CheckupOK, Inbound: model.CheckupPorts{Bulk: model.CheckupTimeout, Control: model.CheckupTimeout}}, want: "does not use relays"},
		{name: "not relayed yet", starting: true, path: model.CheckupPath{Request: model.CheckupOK, Inbound: model.CheckupPorts{Bulk: model.CheckupTimeout, Control: model.CheckupTimeout}}, want: "unknown"},
	} {
		why, known := obstacle(model.CheckupMember{BulkPort: 7947, Relayed: c.relayed}, c.path, c.starting)
		if !known {
			why = "unknown"
		}
		require.Contains(t, why, c.want, c.name)
		require.Equal(t, c.want == "", why == "", "%s: %s", c.name, why)
	}
}

func TestSamplePrefersTheMembersThatMatter(t *testing.T) {
	all := []model.CheckupMember{
		{ID: "relay", Online: true}, {ID: "voter", Voter: true}, {ID: "base", Role: "base", Online: true},
		{ID: "relayed", Online: true, Relayed: true}, {ID: "laptop", Role: "operator"},
	}
	for i := range 100 {
		all = append(all, model.CheckupMember{ID: member.ID(fmt.Sprint("on", i)), Online: true}, model.CheckupMember{ID: member.ID(fmt.Sprint("off", i))})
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
	someDescription = description{messageFormat, 1, "::1", true, true, []member.Index{3}, &model.CheckupMachine{ClockSynchronized: new(true), FreeBytes: 4, ReserveBytes: 5, LackBytes: 6, DiskError: "a", Engine: "b", EngineError: "c", EngineNeeded: true}}
	somePorts       = portsResponse{messageFormat, model.CheckupPorts{GossipUDP: model.CheckupOK, GossipTCP: model.CheckupOK, Bulk: model.CheckupRefused, Control: model.CheckupOK, Freeze: "", FullPackets: model.CheckupTimeout, MaxPacketBytes: 1280}}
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
	f.Add(canonical.Encode(portsResponse{messageFormat, model.CheckupPorts{Bulk: "\x1b[2J"}}))
	f.Add(canonical.Encode(description{Format: messageFormat, SeenAt: "fe80::1%\x1b"}))
	f.Add(canonical.Encode(description{Format: messageFormat, Machine: &model.CheckupMachine{EngineError: "\x1b[2J"}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := describeProtocol.Decode(data); err == nil {
			require.NotContains(t, fmt.Sprint(d.SeenAt, d.Machine), "\x1b")
		}
		if p, err := portsProtocol.Decode(data); err == nil {
			require.NotContains(t, fmt.Sprint(p), "\x1b")
		}
	})
}
