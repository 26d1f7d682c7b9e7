package main_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// A swarm whose trust metadata the released build has filled recovers once the laptop is upgraded.
// Released robots read the shortened list.
func TestReleasedSwarmRecoversFromFullMetadata(t *testing.T) {
	released := build(os.Getenv(releasedEnv))
	if released == "" || os.Getenv("STARLING_LONG") == "" {
		t.Skip("verifies 1 MiB of metadata many times, which takes minutes: bash .ci/long released runs this")
	}
	t.Parallel()
	todays := buildToday(t)
	s := newMixed(t, released)
	s.signOld("full", -1)
	s.restart(todays, s.operator)
	s.ship(todays, todays, "1.1")
	require.Less(t, len(s.trust().Releases()), 2*trust.RecentReleases)
	s.restart(todays, s.robots...)

	s.signOld("again", -1)
	s.cli(todays, "key", "rotate", "operator", "--yes")
	for _, m := range s.all() {
		m.until("follows the rotation", func(st *node.Status) bool { return st.Order.Generation == 2 && st.Quorum.OK })
	}
	s.ship(todays, todays, "1.2")
}

// awsStandIn implements the two calls of the manual's script as AWS documents them, with the limit of
// 4,096 bytes.
const awsStandIn = `#!/bin/sh -e
cd "$(dirname "$0")"
case "$*" in
"kms get-public-key --key-id "*" --query PublicKey --output text") openssl pkey -in kms.pem -pubout -outform DER | openssl base64 -A ;;
"kms sign --key-id "*" --message fileb://"*" --message-type RAW --signing-algorithm ED25519_SHA_512 --query Signature --output text")
	wc -c <"${6#fileb://}" >>sizes
	[ "$(wc -c <"${6#fileb://}")" -le 4096 ]
	openssl pkeyutl -sign -rawin -inkey kms.pem -in "${6#fileb://}" | openssl base64 -A ;;
*) exit 252 ;;
esac
echo
`

// Signing a release removes the old ones that are not in use, also with a key in AWS KMS.
func TestOldReleasesLeaveTheList(t *testing.T) {
	slowtest.Skip(t)
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("the stand-in for AWS KMS needs openssl")
	}
	t.Parallel()
	todays := buildToday(t)
	s := newMixed(t, todays)
	s.ship(todays, todays, "1.1")
	s.ship(todays, todays, "1.2")
	s.source("1.3")
	s.cli(todays, "ship", s.path("1.3"), "--version", "1.3", "--only", "r2", "--yes",
		"--soak", "1s", "--exposure", "1s", "--wave-soak", "0s", "--final-soak", "0s", "--min-healthy", "1s")
	s.cli(todays, "rollout", "wait", "--for", "done")

	manual, err := os.ReadFile("../docs/guides/keys.md")
	require.NoError(t, err)
	script := regexp.MustCompile("(?s)```sh\n(#![^`]*aws kms[^`]*)```").FindSubmatch(manual)
	require.NotNil(t, script)
	require.NoError(t, os.WriteFile(s.path("kms-sign"), script[1], 0o700))
	require.NoError(t, os.WriteFile(s.path("aws"), []byte(awsStandIn), 0o700))
	signer := fmt.Sprintf("PATH=%s:$PATH sh -e %s", s.dir, s.path("kms-sign"))
	out, err := exec.CommandContext(t.Context(), "sh", "-ec", fmt.Sprintf("cd %s; openssl genpkey -algorithm ed25519 -out kms.pem; %s public-key >kms.pub", s.dir, signer)).CombinedOutput()
	require.NoError(t, err, "%s", out)
	s.cli(todays, "key", "add", "release", "ci", s.path("kms.pub"), "--yes")

	s.signOld("old", 60)
	_, err = s.operator.client.SetLabels(t.Context(), "r1", map[string]string{member.PinLabel("app"): member.Pin{Version: "old.5"}.Label()})
	require.NoError(t, err)
	s.source("2.0")
	s.cli(todays, "release", "build", s.path("2.0"), "--version", "2.0", "--fallback", "old.3", "-o", s.path("2.0.star"))
	s.operator.until("has the state that names partial rollouts", func(*node.Status) bool {
		all, err := s.operator.client.Releases(t.Context())
		return err == nil && all.Signing.Complete && all.Signing.SelectionsKnown
	})
	all, err := s.operator.client.Releases(t.Context())
	require.NoError(t, err)
	partial, _ := s.trust().Release("app", "1.3")
	require.Contains(t, all.Signing.Targets, partial.Ref.Digest, "it must also stay for a robot that has not installed it yet")
	s.cli(todays, "release", "sign", s.path("2.0.star"), "--signer", "command:"+signer)
	sizes, err := os.ReadFile(s.path("sizes"))
	require.NoError(t, err)
	require.Equal(t, []string{"97"}, strings.Fields(string(sizes)))

	// 1.2 is active, and 1.1 is the previous release, whose fallback is 1.0. Only r2 has 1.3.
	set := s.trust()
	for version, stays := range map[string]bool{
		"1.0": true, "1.1": true, "1.2": true, "1.3": true, "old.3": true, "old.5": true, "old.11": true, "2.0": true, "old.1": false, "old.10": false,
	} {
		_, listed := set.Release("app", version)
		require.Equal(t, stays, listed, version)
		require.Equal(t, !stays, set.Removed("app", version), version)
	}

	// A machine without contact with the swarm may remove a release in use. The import refuses its file.
	pinned, _ := set.Release("app", "old.5")
	b, err := trust.Replace(set.Bundle(), []trust.Listed{pinned}, nil, s.signers(), time.Now())
	require.NoError(t, err)
	require.NoError(t, bundle.SetMetadata(s.path("2.0.star"), b.Encode()))
	_, err = s.operator.client.Import(t.Context(), s.path("2.0.star"))
	require.ErrorContains(t, err, "it omits app old.5, which is in use (pinned on r1)")
	s.cli(todays, "release", "build", s.path("2.0"), "--version", "old.1", "--counter", "1000", "-o", s.path("old.star"))
	require.NoError(t, bundle.SetMetadata(s.path("old.star"), set.Bundle().Encode()))
	_, err = s.operator.client.Import(t.Context(), s.path("old.star"))
	require.ErrorContains(t, err, "has been removed from the list")

	s.cli(todays, "pin", "r1", "--clear")
	s.ship(todays, todays, "2.1")
}

// trust returns the trust metadata of the operator's node.
func (s *mixed) trust() *trust.Set {
	data, err := s.operator.client.Trust(s.t.Context())
	require.NoError(s.t, err)
	b, err := trust.DecodeBundle(data)
	require.NoError(s.t, err)
	set, err := trust.Open(manifest.Sum(b.Roots[0]), b, nil, time.Time{})
	require.NoError(s.t, err)
	return set
}

// signers returns the keys of the operator's laptop.
func (s *mixed) signers() trust.Signers {
	key := func(role string) []ed25519.PrivateKey {
		data, err := os.ReadFile(s.path("home", "keys", role+".key"))
		require.NoError(s.t, err)
		k, _, err := trust.OpenKey(data, []byte("correct horse"))
		require.NoError(s.t, err)
		return []ed25519.PrivateKey{k}
	}
	return trust.Signers{Owner: key(trust.RoleOwner), Operator: key(trust.RoleOperator)}
}

// signOld publishes the releases prefix.1 to prefix.n at once, and removes none. If n is negative, it
// publishes releases until the trust metadata is full.
func (s *mixed) signOld(prefix string, n int) {
	set, keys := s.trust(), s.signers()
	b, signed := set.Bundle(), 0
	for signed != n {
		batch := n
		if n < 0 {
			batch = max(1, (trust.MaxBundleBytes-len(b.Encode()))/200) // an entry has a little less than 200 bytes
		}
		var releases []*manifest.Release
		for range batch {
			signed++
			releases = append(releases, &manifest.Release{
				Format: manifest.ReleaseFormat, Component: "app", Version: fmt.Sprint(prefix, ".", signed), Counter: set.Counter("app") + uint64(signed),
				Variants: []manifest.Variant{{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 900, Bytes: 1 << 20, Driver: "dirslot"}},
			})
		}
		next, err := trust.Publish(b, releases, keys, time.Now())
		if errors.Is(err, trust.ErrFull) && batch == 1 {
			break
		}
		require.NoError(s.t, err)
		b = next
	}
	// A node that takes long to verify the metadata reports a timeout, and continues to publish it.
	if _, err := s.operator.client.PublishTrust(s.t.Context(), b.Encode()); err != nil {
		require.Equal(s.t, api.TimedOut, api.ProblemOf(err).Code, "%v", err)
	}
	for _, m := range s.all() {
		m.until("has the releases", func(*node.Status) bool {
			all, err := m.client.Releases(s.t.Context())
			return err == nil && all.Trust.Published && all.Trust.Digest == b.Digest().String()
		})
	}
}
