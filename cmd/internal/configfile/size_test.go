package configfile

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
)

// Each of 1,024 robots has 50 settings and a key of the size of RSA 4096 in PEM. All share another secret.
func TestTheLargestSwarmFits(t *testing.T) {
	keyOf := func(name string) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name)) }
	owner, pem := keyOf("owner"), strings.Repeat(strings.Repeat("k", 64)+"\n", 51)
	secret, err := fleetconfig.NewSecret(pem, []envelope.Key{envelope.KeyOf(owner)})
	require.NoError(t, err)
	var swarm []member.Member
	var csv strings.Builder
	csv.WriteString("robot")
	for n := range 50 {
		fmt.Fprintf(&csv, ",CALIBRATION_VALUE_%02d", n)
	}
	keys := []Assignment{set("TOKEN", "", fleet)}
	keys[0].Secret = secret
	for i := range 1024 {
		name := fmt.Sprintf("harvester-%04d", i)
		swarm = append(swarm, member.Member{ID: member.ID(name), Index: member.Index(i), Key: envelope.KeyOf(keyOf(name))})
		csv.WriteString("\n" + name + strings.Repeat(",0.0752", 50))
		keys = append(keys, set("TLS_KEY", "", fleetconfig.Scope{Robot: name}))
		keys[i+1].Secret = &fleetconfig.Secret{ID: name, ForOwners: secret.ForOwners}
	}
	f, _, err := parse(t, "").Import("r.csv", []byte(csv.String()), "", swarm)
	require.NoError(t, err)
	f, err = f.Edit(keys, swarm)
	require.NoError(t, err)
	doc, problems := f.Document(swarm)
	require.Empty(t, problems)
	require.NoError(t, doc.Seal(func(*fleetconfig.Secret) (string, error) { return pem, nil }))
	data, err := doc.Encode()
	require.NoError(t, err)
	require.Equal(t, []string{fleetconfig.Component}, fleetconfig.Requirements(data), "older robots can read it")

	doc, err = fleetconfig.Decode(data)
	require.NoError(t, err)
	last := fleetconfig.RobotOf(&swarm[1023])
	values, err := doc.Resolve(last, "app")
	require.NoError(t, err)
	require.Len(t, values, 52)
	for _, name := range []string{"TOKEN", "TLS_KEY"} {
		value, err := values[name].Secret.Open(keyOf(last.Name))
		require.NoError(t, err)
		require.Equal(t, pem, value)
	}
}
