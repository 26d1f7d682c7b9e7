package transfer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/schedule"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/model"
)

func TestRouteCost(t *testing.T) {
	const (
		ms       = time.Millisecond
		wired    = model.InterfaceWired
		wireless = model.InterfaceWireless
	)
	local, tunnel := network.Path{Local: true}, network.Path{Tunnel: true}
	for name, c := range map[string]struct {
		route route
		want  schedule.Cost
	}{
		"nothing is known":             {route{}, 0},
		"one subnet with a slow link":  {route{Path: local, roundTrip: 200 * ms}, 0},
		"an unmeasured subnet":         {route{hasLocal: true}, schedule.Remote},
		"a nearby subnet":              {route{hasLocal: true, roundTrip: 3 * ms}, 0},
		"a tunnel between routers":     {route{roundTrip: 80 * ms}, schedule.Remote},
		"a tunnel from this machine":   {route{Path: tunnel}, schedule.Remote},
		"a tunnel within one building": {route{Path: tunnel, roundTrip: ms}, 0},
		"behind NAT":                   {route{outboundOnly: true}, schedule.Remote},
		"through a relay":              {route{outboundOnly: true, relayed: true}, schedule.Remote | schedule.Relayed},

		"labels separate one subnet":  {route{Path: local, ownSite: "north", peerSite: "south"}, schedule.Remote},
		"labels join two subnets":     {route{Path: tunnel, ownSite: "north", peerSite: "north"}, 0},
		"one label decides nothing":   {route{Path: local, ownSite: "north"}, 0},
		"a wired base":                {route{Path: network.Path{Own: wireless, Peer: wired}}, 0},
		"a wireless robot":            {route{Path: network.Path{Own: wired, Peer: wireless}}, schedule.Wireless},
		"an old robot on Wi-Fi":       {route{Path: network.Path{Own: wireless}}, schedule.Wireless},
		"Wi-Fi under an upload limit": {route{Path: network.Path{Own: wireless}, uploadLimited: true}, 0},

		"a mesh neighbor":        {route{Path: network.Path{Own: wireless}, mesh: true, nearest: 7 * ms, roundTrip: 12 * ms}, 0},
		"two hops":               {route{mesh: true, nearest: 7 * ms, roundTrip: 14 * ms}, schedule.Multihop},
		"an unmeasured distance": {route{mesh: true, nearest: 7 * ms}, schedule.Multihop},

		"a metered robot":           {route{Path: local, peerMetered: true}, schedule.Metered},
		"two robots with SIM cards": {route{outboundOnly: true, ownMetered: true, peerMetered: true}, schedule.Remote | schedule.Metered},
		"behind one metered router": {route{Path: local, ownMetered: true, peerMetered: true}, 0},
	} {
		require.Equal(t, c.want, c.route.cost(), name)
	}
}
