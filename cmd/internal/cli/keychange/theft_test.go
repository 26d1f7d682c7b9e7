package keychange

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cmdtest"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

func testKey(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
}

// serveSwarm starts a fake agent, and returns its socket. The swarm has the release key "ci". A key
// named "thief" has the roles members and bootstrap, but is not an operator. The owner has signed
// app 1.0, and the release key 1.1 and 1.2. Release 1.2 is active.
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
	var releases []*node.ReleaseName
	for n, signer := range []ed25519.PrivateKey{owner, testKey(3), testKey(3)} {
		r := &manifest.Release{
			Format: manifest.ReleaseFormat, Component: "app", Version: fmt.Sprint("1.", n), Counter: uint64(n + 1),
			Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 1, Bytes: 1, Driver: "dirslot"}},
		}
		b, err = trust.Publish(b, []*manifest.Release{r}, trust.Signers{Owner: []ed25519.PrivateKey{signer}, Operator: signers.Operator}, time.Now())
		require.NoError(t, err)
		releases = append(releases, &node.ReleaseName{Component: "app", Version: r.Version, Counter: r.Counter, Digest: r.Digest()})
	}
	components, err := json.Marshal([]node.SwarmComponent{{Name: "app", Active: releases[2], Previous: releases[1]}})
	require.NoError(t, err)
	roster := &member.Roster{Format: member.RosterFormat, Swarm: "orchard", Epoch: 1, Members: []member.Member{
		{ID: "op", Key: envelope.KeyOf(testKey(5)), Role: member.Operator},
	}}
	responses := map[string][]byte{
		"/v1/status":   fmt.Appendf(nil, `{"joined": true, "swarm": "orchard", "trust_root": %q, "components": %s}`, set.Root(), components),
		"/v1/rollouts": []byte(`{}`),
		"/v1/releases": []byte(`{"trust": {"published": false}}`),
		"/v1/trust":    b.Encode(),
		"/v1/roster":   envelope.New(envelope.Roster, member.RosterFormat, envelope.SwarmScope("orchard"), roster).Sign(operator).Encode(),
	}
	return cmdtest.Agent(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(responses[r.URL.Path]) // the client reports a failure
	})
}

// review runs a command that cannot be confirmed, and returns its description of the change.
func review(t *testing.T, command func(*cli.Env) error) (string, error) {
	var out strings.Builder
	c := &cli.Env{In: strings.NewReader(""), Out: &out, Err: io.Discard, Dir: t.TempDir(), Addr: serveSwarm(t)}
	err := command(c)
	cli.Disconnect(c)
	return out.String(), err
}

const unconfirmed = "Apply these changes?"

func TestRemovingAStolenReleaseKeyRemovesTheRolesThatItGranted(t *testing.T) {
	for _, stolen := range []bool{false, true} {
		out, err := review(t, func(c *cli.Env) error { return RemoveKey(t.Context(), c, keystore.ReleaseRole, "ci", stolen, nil) })
		require.ErrorContains(t, err, unconfirmed)
		require.Contains(t, out, "role release: remove ci's key")
		for _, role := range []string{"members", "bootstrap"} {
			require.Equal(t, stolen, strings.Contains(out, "role "+role+": remove thief's key"), out)
		}
	}
}

func TestRemovingAStolenReleaseKeyWithdrawsItsReleases(t *testing.T) {
	for name, c := range map[string]struct {
		stolen bool
		after  []string
		target string // of the rollback; empty if 1.2 stays active
	}{
		"not stolen":                {},
		"all of its releases":       {stolen: true, target: "1.0"},
		"those after a trusted one": {stolen: true, after: []string{"app/1.1"}, target: "1.1"},
		"all of them are trusted":   {stolen: true, after: []string{"app/1.2"}},
	} {
		t.Run(name, func(t *testing.T) {
			out, err := review(t, func(env *cli.Env) error {
				return RemoveKey(t.Context(), env, keystore.ReleaseRole, "ci", c.stolen, c.after)
			})
			require.ErrorContains(t, err, unconfirmed)
			if c.target == "" {
				require.NotContains(t, out, "1.2")
			} else {
				require.Contains(t, out, "roll back app from 1.2 to "+c.target+" on all robots")
			}
		})
	}
}

func TestAfterNeedsAStolenReleaseKey(t *testing.T) {
	_, err := review(t, func(c *cli.Env) error {
		return RemoveKey(t.Context(), c, keystore.ReleaseRole, "ci", false, []string{"app/1.1"})
	})
	require.ErrorContains(t, err, "--after is only for")
}
