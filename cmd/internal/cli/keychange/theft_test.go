package keychange

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/gossip/member"
)

func testKey(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
}

// serveSwarm starts a fake agent, and returns its socket. The swarm has the release key "ci". A key
// named "thief" has the roles members and bootstrap, but is not an operator.
func serveSwarm(t *testing.T) (socket string) {
	owner, operator, ci, thief := testKey(1), testKey(2), envelope.KeyOf(testKey(3)), envelope.KeyOf(testKey(4))
	signers := trust.Signers{Owner: []ed25519.PrivateKey{owner}, Operator: []ed25519.PrivateKey{operator}}
	b, err := trust.Init([]envelope.Key{envelope.KeyOf(owner)}, 1, []envelope.Key{envelope.KeyOf(operator)}, signers, time.Now())
	require.NoError(t, err)
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(t, err)
	c := trust.Change{Keyring: set.Keyring()}
	c.Release, c.Holders = []envelope.Key{ci}, map[envelope.Key]string{ci: "ci", thief: "thief"}
	c.Roles.Roster.Keys, c.Roles.Genesis.Keys = append(c.Roles.Roster.Keys, thief), append(c.Roles.Genesis.Keys, thief)
	b, err = trust.Draft(b, c, time.Now())
	require.NoError(t, err)
	b, err = trust.CoSign(b, signers, time.Now())
	require.NoError(t, err)
	roster := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: 1, Members: []member.Member{
		{ID: "op", Key: envelope.KeyOf(testKey(5)), Role: member.Operator},
	}}
	responses := map[string][]byte{
		"/v1/status":   fmt.Appendf(nil, `{"joined": true, "swarm": "orchard", "trust_root": %q}`, set.Root()),
		"/v1/rollouts": []byte(`{}`),
		"/v1/trust":    b.Encode(),
		"/v1/roster":   envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), roster).Sign(operator).Encode(),
	}

	dir, err := os.MkdirTemp("", "agent") // a socket's path must be short
	require.NoError(t, err)
	socket = filepath.Join(dir, "api.sock")
	l, err := net.Listen("unix", socket)
	require.NoError(t, err)
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(responses[r.URL.Path]) // the client reports a failure
	})}}
	server.Start()
	t.Cleanup(func() {
		server.Close()
		require.NoError(t, os.RemoveAll(dir))
	})
	return socket
}

func TestRemovingAStolenReleaseKeyRemovesTheRolesThatItGranted(t *testing.T) {
	socket := serveSwarm(t)
	for _, stolen := range []bool{false, true} {
		var out strings.Builder
		c := &cli.Env{In: strings.NewReader(""), Out: &out, Err: io.Discard, Dir: t.TempDir(), Addr: socket}
		err := RemoveKey(t.Context(), c, keystore.ReleaseRole, "ci", stolen, nil)
		cli.Disconnect(c)
		require.ErrorContains(t, err, "Apply these changes?")
		require.Contains(t, out.String(), "role release: remove ci's key")
		for _, role := range []string{"members", "bootstrap"} {
			require.Equal(t, stolen, strings.Contains(out.String(), "role "+role+": remove thief's key"), out.String())
		}
	}
}
