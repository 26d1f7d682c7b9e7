package releasebuild

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// Robots that a build omits keep a variant in the next release, and no robot matches two variants.
func TestVariantsThatABuildOmitsAreCarriedOver(t *testing.T) {
	image := func(name string) manifest.Digest { return manifest.Sum([]byte(name)) }
	labels := func(pairs ...string) map[string]string {
		out := map[string]string{}
		for i := 0; i < len(pairs); i += 2 {
			out[pairs[i]] = pairs[i+1]
		}
		return out
	}
	var robots []member.Member
	for i, l := range []map[string]string{
		labels("model", "mk1", "site", "yard"), labels("model", "mk2", "site", "yard"), labels("model", "mk1", "site", "hall"),
		labels("model", "mk2", "site", "hall"), labels("model", "mk2", "site", "yard"), labels("site", "yard"),
	} {
		robots = append(robots, member.Member{ID: member.ID(fmt.Sprintf("r%d", i+1)), Labels: l})
	}
	forAll := &manifest.Release{Variants: []manifest.Variant{{Name: "all", Manifest: image("all")}}}
	byModel := &manifest.Release{Variants: []manifest.Variant{
		{Name: "arm", Match: labels("model", "mk1"), Manifest: image("1")}, {Name: "x86", Match: labels("model", "mk2"), Manifest: image("2")},
	}}
	next := func(match ...map[string]string) (out []bundle.VariantSpec) {
		for i, m := range match {
			out = append(out, bundle.VariantSpec{Name: []string{"arm", "more"}[i], Match: m})
		}
		return out
	}
	for _, tt := range []struct {
		name   string
		next   []bundle.VariantSpec
		active *manifest.Release
		want   []string
	}{
		{"one model is built", next(labels("model", "mk1")), byModel, []string{"x86 map[model:mk2]: r2, r4, r5"}},
		{"one for all before", next(labels("model", "mk1")), forAll, []string{"all map[model:mk2]: r2, r4, r5", " map[]: r6"}},
		{"by two labels", next(labels("model", "mk1", "site", "yard")), forAll,
			[]string{"all map[model:mk2 site:yard]: r2, r5", "kept-2 map[model:mk1 site:hall]: r3", "kept-3 map[model:mk2 site:hall]: r4", " map[]: r6"}},
		{"all are built", next(nil), byModel, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			all := &manifest.Release{Format: manifest.ReleaseFormat, Component: "app", Version: "2", Counter: 2}
			add := func(v manifest.Variant) {
				v.Driver, v.Manifest, v.ManifestBytes = "dirslot", image("x"), 1
				all.Variants = append(all.Variants, v)
			}
			for _, v := range tt.next {
				add(manifest.Variant{Name: v.Name, Match: v.Match})
			}
			for _, k := range leftOut(tt.next, tt.active, robots) {
				got = append(got, fmt.Sprintf("%s %v: %s", k.variant.Name, k.variant.Match, k.robotNames()))
				if k.variant.Name != "" {
					add(k.variant)
				}
			}
			require.Equal(t, tt.want, got)
			require.NotContains(t, fmt.Sprint(all.Check()), "overlap")
		})
	}
}
