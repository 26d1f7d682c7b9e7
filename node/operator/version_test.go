package operator

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestALowerVersionGetsAWarning(t *testing.T) {
	v, p, all := newField(t, Selector{}, nil)
	divide(t, v, p, all)
	warns := func(to, active string, counter uint64) bool {
		p.Plan.Release.Version, p.Plan.Release.Counter, p.Plan.From = to, counter, manifest.Ref{Version: active, Counter: 2}
		return slices.ContainsFunc(p.Warnings(v), func(w string) bool { return strings.Contains(w, "lower than the active version "+active) })
	}
	for _, pair := range []string{
		"1.9.0 1.10.0", "v1.9 1.10", "1.9 V2", "1.2 1.2.1", "9 10", "2.0.0-rc.1 2.0.0", "2.0.0-rc2 2.0.0-rc10", "2.0-beta.3 2.0-rc.1", "2.0a1 2.0",
		"1.9 2.0.0-rc1", "2026-05-28 2026-06-01", "2026.9.1 2026.10.1", "20260528 20260601", "20260528-0900 20260528-1000", "build-9 build-10",
		"1.2-9-g3fa9c1d 1.2-10-g0000abc", "1.2-5 1.2.1", "1.9+900 1.10+1", "release-v1.9 release-1.10",
	} {
		low, high, _ := strings.Cut(pair, " ")
		require.True(t, warns(low, high, 3), pair)
		require.False(t, warns(high, low, 3), pair)
		require.False(t, warns(low, high, 1), "a rollout of an earlier release: %s", pair)
	}
	for _, pair := range []string{
		"3fa9c1d 9b0e2aa", "1234567 9b0e2aa", "1234567 1.2.0", "main-3fa9c1d main-9b0e2aa", "1.2+7 1.2+8", "1.2 1.2.0", "1.2-3fa9c1d 1.2-9b0e2aa",
		"1.2 1.2-hotfix", "1.2-arm 1.2-x86", "spring winter", "nav-1 lidar-2", "28.05.2026 01.06.2026", "3fa9c1d-dirty 9b0e2aa-dirty",
	} {
		a, b, _ := strings.Cut(pair, " ")
		require.False(t, warns(a, b, 3) || warns(b, a, 3), pair)
	}
}
