package discovery

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/model"
	"github.com/starling-swarm/starling/node/osnet"
)

type fixedInterfaces struct{ osnet.OSNetwork }

func (fixedInterfaces) Interfaces() ([]model.Interface, error) { return twoInterfaces, nil }

// A restriction to the tunnel also prevents shortcuts, in both directions.
func TestOfferedInterfaces(t *testing.T) {
	for name, c := range map[string]struct {
		transfer []string
		bound    netip.Addr
		local    bool
	}{
		"default":                {local: true},
		"images on Wi-Fi only":   {transfer: []string{"wlan0"}, local: true},
		"images in tunnel only":  {transfer: []string{"wg0"}},
		"listens in tunnel only": {bound: netip.MustParseAddr("10.8.0.7")},
	} {
		m, err := readMachine(&Config{Network: fixedInterfaces{}, TransferInterfaces: c.transfer}, c.bound)
		require.NoError(t, err)
		_, dials := localInterface(m.offered, netip.MustParseAddr("192.168.1.9"))
		require.Equal(t, c.local, dials, name)
		require.Equal(t, c.local, len(m.description.addresses(false)) > 0, name)
		require.Len(t, m.description.addresses(true), 1, name)
	}
}
