package netsim

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

const threeNetworks = `
name: networks
about: A test.
world: {sites: [{name: hall}, {name: home, nat: true}]}
fleet:
  - {name: cart, count: 2, radio: wifi, site: hall}
  - {name: rover, radio: lte, nat: true, metered: true, outbound_only: true}
operators: [{name: operator, site: hall}]
releases: [{version: "1.0"}]
`

func TestMachinesAreConnectedAsSpecified(t *testing.T) {
	stationaryWorld(t, threeNetworks, func(t *testing.T, w *World) {
		for name, want := range map[string]node.Interface{
			"operator": {Name: "eth0", Prefix: netip.MustParsePrefix("10.255.0.2/16"), Kind: node.InterfaceWired, MTU: 1500},
			"cart-1":   {Name: "wlan0", Prefix: netip.MustParsePrefix("10.255.0.3/16"), Kind: node.InterfaceWireless, MTU: 1500},
			"rover-1":  {Name: "wwan0", Prefix: netip.MustParsePrefix("192.168.64.2/32"), Kind: node.InterfaceCellular, MTU: 1500},
		} {
			cfg := w.machineNamed(name).cfg
			got, err := cfg.Network.(node.InterfaceNetwork).Interfaces()
			require.NoError(t, err)
			require.Equal(t, []node.Interface{want}, got, name)
			require.Equal(t, name == "rover-1", cfg.Metered, name)
			require.Equal(t, name == "rover-1", cfg.OutboundOnly, name)
		}
		require.Equal(t, []string{"cart-1", "cart-2"}, w.scenario.Who(scenario.Term{Key: "site", Value: "hall"}))
	})
}

func TestRelocatedLaptopDiscoversNobodyUntilItReturns(t *testing.T) {
	stationaryWorld(t, threeNetworks+"faults: [{at: 1m, for: 1m, pick: operator, relocate: {site: home}}]", func(t *testing.T, w *World) {
		laptop := w.machineNamed("operator")
		for _, name := range []string{"cart-1", "rover-1"} {
			w.discoverable.by[w.machineNamed(name).host.Index()] = node.Neighbour{Swarm: w.swarm}
		}
		found := func() []node.Neighbour {
			list, err := laptop.cfg.Network.(node.LocalNetwork).Find(t.Context(), w.swarm)
			require.NoError(t, err)
			return list
		}
		comeBack := strikeOnce(t, w)
		require.True(t, laptop.host.BehindNAT())
		require.Empty(t, found())
		comeBack()
		require.Equal(t, "10.255.0.2", laptop.host.IP())
		require.Equal(t, []node.Neighbour{{Swarm: w.swarm, Host: netip.MustParseAddr("10.255.0.3")}}, found())
	})
}

// The limits in this scenario cannot be met, so each measurement must appear as an unmet expectation.
func TestSitesAreMeasured(t *testing.T) {
	slowtest.Skip(t)
	s := runScenario(t, `
name: measured
about: A test.
duration: 6m
world:
  record_warnings: true
  sites: [{name: south, rate: 5Mbit/s, round_trip: 20ms, label: true}, {name: empty}]
fleet: [{name: north, count: 3, radio: wifi}, {name: south, site: south}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 512KiB}]
story:
  - {after: joined, ship: {version: "1.1", soak: 1s, waves: [100%]}}
  - {after: done 1.1, halt: fog}
  - {after: halted + 90s, clear: sun}
faults: [{when: halted, pick: north-1, out_of_memory: {}}]
expect: {active: "1.1", link_copies: 0.9, airtime_ratio: 0.9, freeze_within: 1ms, warnings: none, no_program_stops: true}
`, nil)
	r := s.report
	require.Empty(t, r.Violations)
	for _, want := range []string{
		"link_copies 0.9: the uplink of south carried", "airtime_ratio 0.9: the images used", "freeze_within 1ms: the freeze at",
		"warnings: halted on", "no_program_stops: north-1 ",
	} {
		require.True(t, slices.ContainsFunc(r.Unmet, func(u string) bool { return strings.HasPrefix(u, want) }), "%q is not in %q", want, r.Unmet)
	}
	require.Len(t, s.truth.stops, 1, "an update is no stop")
	require.Empty(t, r.Freezes[0].Missed)
	require.Contains(t, r.Idle, "world.sites[1] (empty) had no effect: no traffic crossed its uplink; put machines both inside and outside it")
	roster := s.observer.seen[s.machineNamed("operator")].view.Roster
	require.Equal(t, "south", roster.ByID("south-1").Labels["site"])
	require.NotContains(t, roster.ByID("north-1").Labels, "site")
}
