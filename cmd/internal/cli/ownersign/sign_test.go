package ownersign

import (
	"cmp"
	"crypto"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// A limitedKey is a key in a service that refuses messages of more than limit bytes.
type limitedKey struct {
	crypto.Signer
	limit int
}

func (k limitedKey) Sign(random io.Reader, message []byte, o crypto.SignerOpts) ([]byte, error) {
	if len(message) > k.limit {
		return nil, errors.New("the service refuses")
	}
	return k.Signer.Sign(random, message, o)
}

// agent serves the list of releases, and returns the path of its socket.
func agent(t *testing.T, signing node.SigningView) string {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	require.NoError(t, err)
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/releases" {
			http.NotFound(w, r)
			return
		}
		assert.NoError(t, json.NewEncoder(w).Encode(node.Releases{Signing: &signing}))
	})}}
	s.Start()
	t.Cleanup(s.Close)
	return socket
}

func TestFallbacks(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, files := []envelope.Key{envelope.KeyOf(key)}, trust.Signers{Owner: []ed25519.PrivateKey{key}, Operator: []ed25519.PrivateKey{key}}
	open := func(b *trust.Bundle, err error) *trust.Set {
		require.NoError(t, err)
		set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
		require.NoError(t, err)
		return set
	}
	var all []*manifest.Release
	for i := range uint64(31) {
		all = append(all, &manifest.Release{
			Format: manifest.ReleaseFormat, Component: "app", Version: fmt.Sprint(i), Counter: i + 1,
			Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 900, Bytes: 1 << 20, Driver: "dirslot"}},
		})
	}
	set := open(trust.Publish(open(trust.Init(public, 1, public, files, time.Now())).Bundle(), all[:30], files, time.Now()))

	const kms, unlimited = trust.PortableMessageBytes, trust.MaxBundleBytes
	r1, inUse := []member.ID{"r1"}, []manifest.Digest{all[0].Ref().Digest}
	for name, c := range map[string]struct {
		swarm  node.SigningView
		signer string
		limit  int

		format uint
		listed int
		output string // a part of the warning or, if format is 0, of the error
	}{
		"current": {swarm: node.SigningView{Level: 7}, limit: kms, format: trust.DigestFormat, listed: 31},
		"unknown": {swarm: node.SigningView{Level: 7, Unknown: r1}, limit: unlimited, format: trust.Format, listed: 31},
		"digest":  {swarm: node.SigningView{Level: 7, Unknown: r1}, limit: kms, format: trust.DigestFormat, listed: 31, output: "If r1 runs an older version"},
		"shorter": {swarm: node.SigningView{Level: 6, Complete: true, Keep: inUse}, limit: kms, format: trust.Format, listed: 3, output: "removed 28 unused releases"},
		"offline": {swarm: node.SigningView{Level: 6}, limit: kms, output: "requires feature level 7"},
		"older":   {swarm: node.SigningView{Level: 7, Older: r1}, limit: kms, output: "cannot verify a shorter message: r1"},
		"ssh":     {swarm: node.SigningView{Level: 6, Complete: true}, signer: "ssh-agent", limit: kms, output: "requires feature level 7"},
		"broken":  {swarm: node.SigningView{Level: 7, Unknown: r1}, output: "the service refuses"},
	} {
		t.Run(name, func(t *testing.T) {
			var notes strings.Builder
			env := &cli.Env{Err: &notes, Addr: agent(t, c.swarm), Signer: cmp.Or(c.signer, "command:kms")}
			defer cli.Disconnect(env)
			keys := trust.Signers{External: []crypto.Signer{limitedKey{key, c.limit}}, Operator: files.Operator}
			b, err := Publish(t.Context(), env, set, all[30], keys, time.Now())
			if c.format == 0 {
				require.Error(t, err)
				require.Contains(t, problem.Of(err).Reason, c.output)
				require.Empty(t, notes.String())
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.format, b.Format)
			require.Len(t, open(b, nil).Releases(), c.listed)
			require.Contains(t, notes.String(), c.output)
			require.Equal(t, c.output == "", notes.Len() == 0)
		})
	}
}
