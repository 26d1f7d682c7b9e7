package inventory

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/update"
)

// release returns a release of app whose version equals its counter.
func release(counter int, image manifest.Digest) *manifest.Release {
	return &manifest.Release{
		Format: 1, Component: "app", Version: strconv.Itoa(counter), Counter: uint64(counter),
		Variants: []manifest.Variant{{Name: "all", Driver: "dirslot", Manifest: image, ManifestBytes: 1, Bytes: 1}},
	}
}

// know stores the documents of releases.
func (r *rig) know(releases ...*manifest.Release) *verified.Releases {
	for _, rel := range releases {
		_, err := r.docs.Put(join.ReleaseDocument, rel.Encode())
		require.NoError(r.t, err)
	}
	return verified.NewReleases(r.docs)
}

// Release 2 is active unless a case changes that. Each case asks why release 1 is kept.
func TestReasonsToKeepAnImage(t *testing.T) {
	image := manifest.Digest{1}
	one, two, stepping := release(1, image), release(2, manifest.Digest{2}), release(3, manifest.Digest{3})
	stepping.From = []string{"1"}
	ref, absent := one.Ref(), release(4, manifest.Digest{4}).Ref()
	r, signed := newRig(t, t.TempDir(), 0), signedView(t, one, two, stepping)
	known := r.know(one, two, stepping)
	type change func(*verified.View)
	active := func(to manifest.Ref) change { return func(v *verified.View) { v.Order.Components[0].Active = to } }
	rollout := func(from, to manifest.Ref, s order.Status) change {
		return func(v *verified.View) {
			v.Order.Rollout = &order.Rollout{ID: 7, Component: "app", From: from, Release: to, Status: s}
		}
	}
	pin := func(label string, revoked bool) change {
		return func(v *verified.View) {
			v.Roster = &member.Roster{Members: []member.Member{{ID: "r1", Revoked: revoked, Labels: map[string]string{member.PinLabel("app"): label}}}}
		}
	}
	previous := func(v *verified.View) { v.Order.Components[0].Previous = ref }
	blocked := func(v *verified.View) { v.Order.Quarantine = []manifest.Digest{ref.Digest} }
	for name, c := range map[string]struct {
		changes []change
		want    Need
	}{
		"unused":                  {},
		"active":                  {[]change{active(ref)}, Need{"active", true}},
		"previous":                {[]change{previous}, Need{"rollback target", true}},
		"previous and pinned":     {[]change{previous, pin("1", false)}, Need{"rollback target", true}},
		"target of a rollout":     {[]change{active(manifest.Ref{}), rollout(manifest.Ref{}, ref, order.Running)}, Need{"rollout 7", true}},
		"origin of a rollout":     {[]change{rollout(ref, two.Ref(), order.Running)}, Need{"rollout 7", true}},
		"rollout has ended":       {[]change{rollout(ref, two.Ref(), order.Aborted)}, Need{}},
		"pinned":                  {[]change{pin("1", false)}, Need{Reason: "pinned on r1"}},
		"pinned until a date":     {[]change{pin("1 9999-01-01", false)}, Need{Reason: "pinned on r1"}},
		"pin has expired":         {[]change{pin("1 2001-01-01", false)}, Need{}},
		"pin of a revoked robot":  {[]change{pin("1", true)}, Need{}},
		"pinned and blocked":      {[]change{pin("1", false), blocked}, Need{}},
		"step to the active one":  {[]change{active(stepping.Ref())}, Need{Reason: "intermediate step to the active release"}},
		"step to the target":      {[]change{rollout(two.Ref(), stepping.Ref(), order.Running)}, Need{Reason: "intermediate step to the release being rolled out"}},
		"fallbacks are unknown":   {[]change{active(absent)}, Need{Reason: "fallback of the active release"}},
		"no fallback, as blocked": {[]change{active(absent), blocked}, Need{}},
		"newer":                   {[]change{active(manifest.Ref{})}, Need{Reason: "newer than the active release"}},
		"newer and blocked":       {[]change{active(manifest.Ref{}), blocked}, Need{}},
		"new component":           {[]change{func(v *verified.View) { v.Order.Components = nil }}, Need{Reason: "may be rolled out (the component has no active release yet)"}},
		"before the bootstrap":    {[]change{func(v *verified.View) { v.Order = nil }}, Need{Reason: "the swarm is not bootstrapped yet"}},
	} {
		v := *signed
		v.Order = &order.Order{Components: []order.Component{{Name: "app", Active: two.Ref()}}}
		for _, change := range c.changes {
			change(&v)
		}
		use := r.Uses(&v, known, r.Needs(&v, known, nil), []manifest.Digest{image})[image]
		require.Equal(t, &Use{Names: []string{"app 1 all"}, Need: c.want}, use, name)
	}

	settings := &verified.View{Order: &order.Order{Components: []order.Component{{Name: fleetconfig.Component}}}}
	blocked(settings)
	require.Equal(t, "needed for the next version of the settings", r.Needs(settings, known, nil).Of(fleetconfig.Component, ref).Reason)
}

// An image of several releases is kept for the strongest reason, unless a slot has a copy.
func TestSharedImageIsKeptForItsStrongestReason(t *testing.T) {
	r, s := newRig(t, t.TempDir(), 0), newSample(t, "1", noise(1))
	fallback, active := release(2, s.digest), release(3, s.digest)
	active.Format, active.Fallbacks = manifest.ReleaseFormat, []manifest.Ref{fallback.Ref()}
	known := r.know(release(1, s.digest), fallback, active, release(4, s.digest))
	v := &verified.View{Order: &order.Order{Components: []order.Component{{Name: "app", Active: active.Ref()}}}}
	use := func() *Use { return r.Uses(v, known, r.Needs(v, known, nil), []manifest.Digest{s.digest})[s.digest] }
	require.Equal(t, Need{"active", true}, use().Need)
	require.False(t, use().Obsolete)
	r.install(update.A, s)
	require.Zero(t, use().Need)
}

func TestMissingReleaseDocumentIsReported(t *testing.T) {
	r, stored, absent := newRig(t, t.TempDir(), 0), release(1, manifest.Digest{1}), release(2, manifest.Digest{2}).Ref()
	r.know(stored)
	require.Empty(t, r.MissingRelease(nil))
	o := &order.Order{Components: []order.Component{{Name: "app", Active: stored.Ref()}}}
	require.Empty(t, r.MissingRelease(o))
	o.Rollout = &order.Rollout{Release: absent, Status: order.Running}
	require.Contains(t, r.MissingRelease(o), absent.Digest.Short())
	o.Rollout.Status = order.Aborted
	require.Empty(t, r.MissingRelease(o))
}
