package auditlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

func TestNewSegmentsProveARunningReleaseThatHasLeftTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		rel := &manifest.Release{Format: manifest.ReleaseFormat, Component: "app", Version: "1.0", Counter: 1, Variants: []manifest.Variant{
			{Name: "all", Manifest: manifest.Sum(nil), ManifestBytes: 900, Bytes: 1 << 20, Driver: "dirslot"},
		}}
		s, v := &Recorder{state: newState()}, b.view
		s.recordView(time.Now(), v)
		s.robots = []*robot{{key: v.Roster.Members[0].Key, reports: []member.Health{{Running: rel.Ref().Digest}}}}
		s.record(audit.Release, time.Now(), rel.Ref().Digest.String(), rel.Encode())
		replace := func(remove []trust.Listed, add ...*manifest.Release) {
			next, err := trust.Replace(v.Trust.Bundle(), remove, add, trust.Signers{Owner: b.keys[:1], Operator: b.keys[:1]}, time.Now())
			require.NoError(t, err)
			w := *v
			w.Trust, err = trust.Open(v.Root, next, nil, time.Time{})
			require.NoError(t, err)
			v = &w
			s.recordView(time.Now(), v)
		}
		proven := func() (found bool) {
			for _, r := range s.carryOver(v) {
				if r.Kind == audit.Trust {
					bundle, err := trust.DecodeBundle(r.Data)
					require.NoError(t, err)
					set, err := trust.Open(v.Root, bundle, nil, time.Time{})
					require.NoError(t, err)
					_, err = set.VerifyRelease(rel.Encode())
					found = found || err == nil
				}
			}
			return found
		}
		replace(nil, rel)
		replace([]trust.Listed{trust.Listing(rel)})
		require.True(t, proven())
		s.robots = nil
		require.False(t, proven(), "no robot runs it any more")
	})
}
