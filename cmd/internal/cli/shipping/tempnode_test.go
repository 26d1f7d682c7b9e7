package shipping

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/node"
)

func TestJobAwaitsReportsOnlyIfReleasesMayLeave(t *testing.T) {
	for _, c := range []struct {
		listed        int
		reports, want time.Duration
	}{
		{trust.RecentReleases, time.Hour, 0},
		{trust.RecentReleases + 1, time.Second, time.Second},
		{trust.RecentReleases + 1, time.Hour, reportsTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			awaitReports(t.Context(), func() *node.Releases {
				all := &node.Releases{Releases: make([]node.ReleaseView, c.listed)}
				require.NoError(t, json.Unmarshal(fmt.Appendf(nil, `{"complete":%t}`, time.Since(start) >= c.reports), &all.Signing))
				return all
			})
			require.Equal(t, c.want, time.Since(start))
		})
	}
}
