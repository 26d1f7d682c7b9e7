package discovery

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/node/model"
)

var twoInterfaces = []model.Interface{
	{Name: "wlan0", Prefix: netip.MustParsePrefix("192.168.1.7/24"), Kind: model.InterfaceWireless},
	{Name: "wlan0", Prefix: netip.MustParsePrefix("192.168.1.8/24"), Kind: model.InterfaceWireless},
	{Name: "wg0", Prefix: netip.MustParsePrefix("10.8.0.7/24"), Kind: model.InterfaceTunnel},
}

// Released builds read this encoding.
func TestDescriptionFormat(t *testing.T) {
	const want = "\x82\x82\x82\x6b192.168.1.7\x68wireless\x82\x6810.8.0.7\x66tunnel\x81\x69a.example"
	require.Equal(t, want, string(canonical.Encode(describe(twoInterfaces, []string{"a.example"}))))
}

func TestInvalidDescriptions(t *testing.T) {
	for name, d := range map[string]*description{
		"a name as an address": {Addresses: []describedAddress{{Host: "a.example"}}},
		"too many addresses":   {Addresses: make([]describedAddress, maxDescribedAddresses+1)},
		"a port":               {Further: []string{"a.example:22"}},
		"control characters":   {Further: []string{"a\x1b[2J"}},
	} {
		_, err := decodeDescription(canonical.Encode(d))
		require.Error(t, err, name)
	}
}

func FuzzDecodeDescription(f *testing.F) {
	f.Add(canonical.Encode(describe(twoInterfaces, []string{"a.example"})))
	f.Add(canonical.Encode(describe(nil, nil)))
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := decodeDescription(data); err == nil {
			require.Equal(t, data, canonical.Encode(d))
			require.Len(t, append(d.addresses(true), d.addresses(false)...), len(d.Addresses))
		}
	})
}
