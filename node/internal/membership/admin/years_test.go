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

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/consensus"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// sizeLimits holds the maximum size, in KiB, of each kind of state. The limits do not depend on the
// swarm's age.
var sizeLimits = map[string]int64{
	"memory": 64 << 10, // for a laptop, a robot and four voters
	"state":  64,       // one rollout, sixteen operators' counters, twenty bad releases
	"boots":  1, "key": 1, "key.copy": 1, "lock": 0, "membership": 2, "membership.copy": 2, "halt": 1, "genesis": 8, "genesis.copy": 8,
	"peers":         256,      // one address per roster slot
	"addresses":     3 << 10,  // twelve addresses and four names per roster slot
	"absences":      128,      // one entry per roster slot
	"relays":        128,      // one entry per roster slot
	"reports":       1 << 10,  // one report per roster slot
	"trust":         64,       // 200 bytes for each release in the list, 2 KiB for each root
	"roster":        128,      // 110 bytes per member; a renewal is due from 960 members
	"orders":        256,      // 1.1 KiB per change of voters, at most 128 per generation
	"chain":         48 << 10, // 1.1 KiB per change of voters, at most consensus.ChainLimit per generation
	"docs/manifest": 64 << 10, // 1,024 manifests, each 1/1,600 of its image
	"docs/release":  1 << 10,  // 1,024 releases
	"docs/plan":     64,       // 64 plans
	"docs/roster":   8 * 128, "docs/trust": 8 * 64,
	"history": 16 << 10, // two files
	"metrics": 2 << 10,  // two weeks of 64 metrics
	"audit":   64 << 10, // audit.MaxBytes, on a small disk; the oldest segments are removed
	"invites": 256,      // 256 invites that are no longer valid
	"raft":    4 << 10,  // the logs and snapshots of two generations
	"state/":  4,        // the current and the previous update record
}

// TestTenYears checks that a node's state stays bounded. It simulates a hundred days in a few
// seconds by default, or ten years in minutes:
//
//	STARLING_YEARS=10 go test -v -run TestTenYears ./node/internal/membership/admin
//
// An operator's laptop and a voting robot have their own files and state machines, but no network.
// An external key signs seven releases or settings every day, 25,550 in ten years. Robots join and
// leave, voters and signers change, releases are rolled out and rolled back, and power fails. One robot
// is off throughout. The test logs all sizes after a month and at the end.
func TestTenYears(t *testing.T) {
	slowtest.Skip(t)
	days, perDay := 100, releasesPerShortDay
	if text := os.Getenv("STARLING_YEARS"); text != "" {
		years, err := strconv.Atoi(text)
		require.NoError(t, err)
		days, perDay = 365*years, releasesPerDay
	}
	synctest.Test(t, func(t *testing.T) {
		d := newLongRun(t, 40)
		defer d.voters.end()
		d.signing = signingLog{perDay: perDay, messages: map[int]int{}}
		off := d.node(d.joined(d.alive()[4].Index)) // it is off from now on
		d.pull(off)
		d.shelved = off.Cluster.View().Self
		var month sizes
		for day := 1; day <= days; day++ {
			d.day(day)
			if day == 30 {
				month = d.measure()
			}
		}
		end := d.measure()
		d.checkSigning(days)
		d.pull(off)
		active := off.Cluster.View().Order.Component("app").Active
		_, err := off.Cluster.View().Trust.VerifyRelease(d.op.Cluster.Releases.Get(active.Digest).Encode())
		require.NoError(t, err, "the robot that was off accepts the active release")
		all := d.alive()
		late := d.node(d.joined(all[len(all)-1].Index))
		require.LessOrEqual(t, d.pull(late), 3, "who joins then asks a few times, and knows all")
		t.Logf("%d days: %+v", days, d.count)
		for _, line := range end.table(month) {
			t.Log(line)
		}
		for what, bytes := range end {
			_, kind, _ := strings.Cut(what, " ")
			limit, known := sizeLimits[kind]
			require.True(t, known, "nobody has said what bounds %s", what)
			require.LessOrEqual(t, bytes, limit<<10, what)
		}
	})
}

// day runs the events of day n and then sleeps for the rest of it.
func (d *longRun) day(n int) {
	began, ctx := time.Now(), d.t.Context()
	every := func(days int) bool { return n%days == 0 }
	all := d.alive()
	require.NoError(d.t, d.op.SetLabels(ctx, all[n%len(all)].ID, map[string]string{"site": fmt.Sprintf("field-%d", n%7)}))
	if every(12) {
		d.join()
		d.retire()
	}
	if every(25) {
		d.storeTrust(trust.Renew(d.op.Cluster.View().Trust.Bundle(), d.signers(), time.Now()))
	}
	if every(365) {
		d.storeTrust(trust.RotateRoot(d.op.Cluster.View().Trust.Bundle(), trust.RootChange{}, d.signers(), time.Now()))
	}
	if every(180) {
		d.rotatePlanSigner()
	}
	d.signDaily()
	d.publish()
	if every(30) {
		d.boot()
		d.replaceVoter()
		d.renew()
	}
	if every(36) {
		d.ship(d.count.rollouts%7 == 5)
	}
	if every(90) {
		d.freeze()
	}
	for _, n := range []*machine{d.op, d.robot} { // each sees only one robot online
		i := all[0].Index
		if i == n.Cluster.View().Self {
			i = all[1].Index
		}
		n.Discovery.Absences.Observe(time.Now(), n.Cluster.Started, n.Cluster.View(), map[member.Index]gossip.Member{i: {State: gossip.Alive}})
		require.NoError(d.t, n.Discovery.Absences.Save())
	}
	require.NoError(d.t, d.robot.series.Add(time.Now(), fmt.Sprintf("metric_%d", n/30), float64(n))) // metric names change over time
	require.NoError(d.t, d.robot.series.Save(time.Now()))
	if rest := 24*time.Hour - time.Since(began); rest > 0 {
		time.Sleep(rest)
	}
}

// sizes maps each kind of state to its size in bytes.
type sizes map[string]int64

// table returns the lines of a table that compares s with the earlier sizes in was.
func (s sizes) table(was sizes) []string {
	out := []string{fmt.Sprintf("%-28s %10s %10s", "KiB", "a month", "the end")}
	for _, what := range slices.Sorted(maps.Keys(s)) {
		out = append(out, fmt.Sprintf("%-28s %10.1f %10.1f", what, float64(was[what])/1024, float64(s[what])/1024))
	}
	return out
}

// measure returns the size of all state that could grow.
func (d *longRun) measure() sizes {
	d.propagate()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	s := sizes{"all memory": int64(m.HeapAlloc), "voters' state": int64(len(d.voters.leader().State().Encode()))}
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

// RenewalReason warns before a generation's limits are reached.
func TestRenewalReasonWarnsBeforeTheLimits(t *testing.T) {
	const day = 24 * time.Hour
	v := &verified.View{Order: &order.Order{Generation: 3}, Genesis: &order.Genesis{}, Roster: &member.Roster{Members: make([]member.Member, 20)}, Learnt: time.Now()}
	changes := func(n int, every time.Duration) {
		began := time.Now().Add(-time.Duration(n) * every)
		v.Genesis.Order.Time, v.Chain = began.Unix(), make([]order.Proven, n)
		for i := range v.Chain {
			v.Chain[i].Order = &order.Order{Time: began.Add(time.Duration(i+1) * every).Unix()}
		}
	}
	changes(95, 30*day)
	require.Empty(t, RenewalReason(v))
	changes(96, 30*day)
	require.Contains(t, RenewalReason(v), "is at 96 of 128")
	changes(40, day)
	require.Contains(t, RenewalReason(v), "is at 40 of 128, and at the present rate reaches the limit in about 2 months")
	v.Order.Level = order.Level
	changes(10*365*6, day/6) // ten years with a change of shift every day
	require.Empty(t, RenewalReason(v))
	changes(consensus.ChainLimit(order.Level)*3/4, day/6)
	require.Contains(t, RenewalReason(v), "of 32768")

	changes(1, 3650*day)
	v.Roster.Members = make([]member.Member, member.MaxMembers-fewSlots)
	for i := range v.Roster.Members {
		v.Roster.Members[i].Index, v.Roster.Members[i].JoinedAt = member.Index(i), 1
	}
	v.Roster.Members[0].Revoked = true
	require.Empty(t, RenewalReason(v), "a renewal would free no slot")
	v.Roster.Members[3].Revoked = true
	require.Contains(t, RenewalReason(v), "the member list is at 960 of 1024")
	v.Roster.Members[7] = member.Member{Index: 7, Revoked: true}
	require.Empty(t, RenewalReason(v), "a free one")

	v.Roster.Members = v.Roster.Members[:500]
	require.Empty(t, RenewalReason(v))
	v.SealedRoster = make([]byte, envelope.MaxBytes(envelope.Roster)-10_000)
	require.Contains(t, RenewalReason(v), "is at 499 of 519", "labels fill the document")
	v.SealedRoster = nil
	for i := range 200 {
		v.Roster.Members[100+i].Revoked = true
	}
	changes(1, 60*day)
	require.Contains(t, RenewalReason(v), "in about 5 months")
}
