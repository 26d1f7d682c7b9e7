package admin

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/verified"
)

// most is how many KiB there may be of each thing after ten years, or a hundred.
var most = map[string]int64{
	"memory": 64 << 10, // of a laptop, a robot and four voters
	"state":  64,       // one rollout, sixteen operators' counters, twenty bad releases
	"boots":  1, "key": 1, "key.copy": 1, "lock": 0, "membership": 2, "membership.copy": 2, "halt": 1, "genesis": 8, "genesis.copy": 8,
	"peers":         256,      // an address for each place in the roster
	"absences":      128,      // one for each place in the roster
	"trust":         64,       // 300 bytes for each release, 2 KiB for each root
	"roster":        128,      // 110 bytes for each member; from 960 on a person is asked for a new generation
	"orders":        256,      // 1.1 KiB for each time that a seat changed hands, at most 128 times in a generation
	"docs/manifest": 64 << 10, // 1,024, each a 1,600th of its image
	"docs/release":  1 << 10,  // 1,024
	"docs/plan":     64,       // 64
	"docs/roster":   8 * 128, "docs/trust": 8 * 64,
	"history": 16 << 10, // two files
	"metrics": 2 << 10,  // a fortnight of 64
	"audit":   64 << 10, // audit.MaxBytes: the oldest segments go
	"invites": 256,      // 256 of those that count no longer
	"raft":    4 << 10,  // the logs and snapshots of two generations
	"state/":  4,        // the record of an update, and the one before
}

// TestTenYears lives for a hundred days in a few seconds, and for ten years in minutes:
//
//	STARLING_YEARS=10 go test -v -run TestTenYears ./node/internal/admin
//
// An operator's laptop and a robot that votes have their own files and machines, and no
// network. Each day somebody signs something; robots come and go, seats and people change,
// releases go out and come back, and power is lost. It says how much there is of everything
// after a month and at the end.
func TestTenYears(t *testing.T) {
	days := 100
	if text := os.Getenv("STARLING_YEARS"); text != "" {
		years, err := strconv.Atoi(text)
		require.NoError(t, err)
		days = 365 * years
	}
	synctest.Test(t, func(t *testing.T) {
		d := newDecades(t, 40)
		defer d.council.end()
		var month sizes
		for day := 1; day <= days; day++ {
			d.day(day)
			if day == 30 {
				month = d.measure()
			}
		}
		end := d.measure()
		all := d.alive()
		late := d.node(d.joined(all[len(all)-1].Index))
		require.LessOrEqual(t, d.tell(late), 3, "who joins then asks a few times, and knows all")
		t.Logf("%d days: %+v", days, d.count)
		for _, line := range end.beside(month) {
			t.Log(line)
		}
		for what, bytes := range end {
			_, kind, _ := strings.Cut(what, " ")
			limit, known := most[kind]
			require.True(t, known, "nobody has said what bounds %s", what)
			require.LessOrEqual(t, bytes, limit<<10, what)
		}
	})
}

// day is what happens on one, and then the rest of it passes.
func (d *decades) day(n int) {
	began, ctx := time.Now(), d.t.Context()
	every := func(days int) bool { return n%days == 0 }
	all := d.alive()
	require.NoError(d.t, d.op.SetLabels(ctx, all[n%len(all)].ID, map[string]string{"site": fmt.Sprintf("field-%d", n%7)}))
	if every(12) {
		d.join()
		d.retire()
	}
	if every(25) {
		d.signs(trust.Renew(d.op.Cluster.View().Trust.Bundle(), d.signers(), time.Now()))
	}
	if every(365) {
		d.signs(trust.RotateRoot(d.op.Cluster.View().Trust.Bundle(), trust.RootChange{}, d.signers(), time.Now()))
	}
	if every(180) {
		d.succeed()
	}
	d.publish()
	if every(30) {
		d.boot()
		d.reseat()
		d.renew()
	}
	if every(36) {
		d.ship(d.count.releases%7 == 5)
	}
	if every(90) {
		d.stop()
	}
	for _, n := range []*machine{d.op, d.robot} { // each hears one of them only
		i := all[0].Index
		if i == n.Cluster.View().Self {
			i = all[1].Index
		}
		n.Discovery.Absences.Observe(time.Now(), n.Cluster.Started, n.Cluster.View(), map[member.Index]gossip.Member{i: {State: gossip.Alive}})
		require.NoError(d.t, n.Discovery.Absences.Save())
	}
	require.NoError(d.t, d.robot.series.Add(time.Now(), fmt.Sprintf("metric_%d", n/30), float64(n))) // names come and go
	require.NoError(d.t, d.robot.series.Save(time.Now()))
	if rest := 24*time.Hour - time.Since(began); rest > 0 {
		time.Sleep(rest)
	}
}

// sizes are bytes by what they are of.
type sizes map[string]int64

// beside are the lines of a table.
func (s sizes) beside(was sizes) []string {
	out := []string{fmt.Sprintf("%-28s %10s %10s", "KiB", "a month", "the end")}
	for _, what := range slices.Sorted(maps.Keys(s)) {
		out = append(out, fmt.Sprintf("%-28s %10.1f %10.1f", what, float64(was[what])/1024, float64(s[what])/1024))
	}
	return out
}

// measure looks at all that could grow.
func (d *decades) measure() sizes {
	d.hear()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	s := sizes{"all memory": int64(m.HeapAlloc), "voters' state": int64(len(d.council.leader().State().Encode()))}
	for who, n := range map[string]*machine{"laptop": d.op, "robot": d.robot} {
		require.NoError(d.t, filepath.WalkDir(string(n.Cluster.Dir), func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			info, err := e.Info()
			if err != nil {
				return err
			}
			parts := strings.Split(strings.TrimPrefix(path, string(n.Cluster.Dir)+"/"), "/")
			kind := parts[0]
			switch kind {
			case "docs":
				kind += "/" + parts[1]
			case "state":
				kind += "/"
			}
			s[who+" "+kind] += info.Size()
			return nil
		}))
	}
	return s
}

// A person is asked in time.
func TestRenewSoon(t *testing.T) {
	v := &verified.View{Order: &order.Order{Generation: 3}, Roster: &member.Roster{Members: make([]member.Member, 20)}}
	v.Chain = make([]order.Proven, manyChanges-1)
	require.Empty(t, RenewalReason(v))
	v.Chain = append(v.Chain, order.Proven{})
	require.Contains(t, RenewalReason(v), "96 times since the swarm's last start")
	require.Greater(t, consensus.MaxChain, manyChanges)
	v.Chain = nil
	v.Roster.Members = make([]member.Member, member.MaxMembers-fewPlaces)
	for i := range v.Roster.Members {
		v.Roster.Members[i].JoinedAt = 1
	}
	require.Contains(t, RenewalReason(v), "places for 64 more machines")
	v.Roster.Members[7] = member.Member{Revoked: true}
	require.Empty(t, RenewalReason(v), "a free one")
}
