package trust

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestObsoleteSparesWhatRobotsMayNeed(t *testing.T) {
	app, models := series("app", 30), series("models", 4)
	for i := 10; i < 25; i++ { // 1.11 to 1.25 each require their predecessor
		app[i].From = []string{app[i-1].Version}
	}
	active := app[24]
	active.Fallbacks, active.Needs = []manifest.Ref{app[2].Ref()}, []manifest.Need{{Component: "models", Counter: 1}}
	set := open(t, publish(t, initSolo(t), day0, slices.Concat(app, models)...), nil)
	staying := func(available []*manifest.Release) (out []string) {
		gone := set.Obsolete(Usage{
			Recent: 2, Keep: []manifest.Digest{app[4].Ref().Digest}, Targets: []manifest.Digest{active.Ref().Digest},
			Release: func(d manifest.Digest) *manifest.Release {
				if i := slices.IndexFunc(available, func(r *manifest.Release) bool { return r.Ref().Digest == d }); i >= 0 {
					return available[i]
				}
				return nil
			},
		})
		for _, l := range set.Releases() {
			if !slices.Contains(gone, l) {
				out = append(out, l.Ref.Version)
			}
		}
		return out
	}
	require.Equal(t, "[1.3 1.5 1.17 1.18 1.19 1.20 1.21 1.22 1.23 1.24 1.25 1.29 1.30 1.1 1.3 1.4]", fmt.Sprint(staying(app)))
	require.Len(t, staying(nil), 25+2+2, "any release before the active one may be its fallback")
	set.bundle.Snapshot = make([]byte, crowdedBytes)
	require.Equal(t, "[1.5 1.25 1.29 1.30 1.3 1.4]", fmt.Sprint(staying(nil)), "a crowded list has no room for guesses")
}

func TestUnusedComponentsCannotFillTheList(t *testing.T) {
	all := series("app", 2)
	for i := range maxUnusedReleases + 1 {
		all = append(all, release(fmt.Sprint("c", i), "1", 1))
	}
	set := open(t, publish(t, initSolo(t), day0, all...), nil)
	require.Len(t, set.Obsolete(Usage{Recent: RecentReleases, Keep: []manifest.Digest{all[0].Ref().Digest}}), maxUnusedReleases+1)
}

func TestManyReleasesCrowdTheList(t *testing.T) {
	for n, want := range map[int]bool{crowdedReleases: false, crowdedReleases + 1: true} {
		require.Equal(t, want, (&Set{bundle: &Bundle{}, releases: make([]Listed, n)}).Crowded(), n)
	}
}
