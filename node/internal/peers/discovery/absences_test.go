package discovery

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
)

// Absences persist across restarts. A wrong clock, or the node's own time offline, does not make
// another member count as long offline.
func TestLongOfflineSurvivesRestartsAndWrongClocks(t *testing.T) {
	const day = 24 * time.Hour
	type look struct {
		days  int    // since the previous observation
		there string // the indexes of the live members
	}
	several := func(n int, l look) (out []look) {
		for range n {
			out = append(out, l)
		}
		return out
	}
	for _, tt := range []struct {
		name  string
		looks []look
		want  []int
	}{
		{"all are there", several(40, look{1, "123"}), nil},
		{"one is off for a month", several(31, look{1, "12"}), []int{3}},
		{"one is off for a day less", several(30, look{1, "12"}), nil},
		{"it was back once", append(several(20, look{1, "12"}), append(several(1, look{1, "123"}), several(25, look{1, "12"})...)...), nil},
		{"a laptop that is on twice a week", several(10, look{4, "12"}), []int{3}},
		{"this machine was off for a month", []look{{1, "12"}, {40, "12"}}, nil},
		{"and looks once more", []look{{1, "12"}, {40, "12"}, {1, "12"}}, []int{3}},
		{"this machine is alone", append([]look{{1, "12"}}, several(40, look{1, ""})...), nil},
		{"the clock was wrong for a day, and late", []look{{1, "12"}, {400, "12"}, {-399, "12"}}, nil},
		{"the clock was wrong at first", []look{{400, "12"}, {-399, "12"}, {1, "12"}, {1, "12"}}, nil},
		{"and then one is off for a month", append([]look{{400, "12"}, {-399, "12"}}, several(30, look{1, "12"})...), []int{3}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := filepath.Join(t.TempDir(), "absences")
				v := &verified.View{Roster: &member.Roster{}}
				for i := range member.Index(4) {
					v.Roster.Members = append(v.Roster.Members, member.Member{Index: i, JoinedAt: 1})
				}
				now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
				var a *Absences
				for _, l := range tt.looks {
					a = &Absences{} // as after a restart
					require.NoError(t, a.Open(path))
					now = now.Add(time.Duration(l.days) * day)
					there := map[member.Index]gossip.Member{}
					for _, c := range l.there {
						there[member.Index(c-'0')] = gossip.Member{State: gossip.Alive}
					}
					began := time.Now()
					a.Observe(now, began, v, there)
					time.Sleep(minAbsence)
					a.Observe(now, began, v, there)
					require.NoError(t, a.Save())
				}
				var got []int
				if s := a.LongOffline(now); s.Count() > 0 {
					got = s.All()
				}
				require.Equal(t, tt.want, got)
			})
		})
	}
}

// A short absence is not recorded, and a member does not inherit the absence of the previous owner
// of its index.
func TestAbsenceIsNotInheritedWithAnIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &verified.View{Roster: &member.Roster{Members: []member.Member{{Index: 0}, {Index: 1, JoinedAt: 1}, {Index: 2}}}}
		there := map[member.Index]gossip.Member{1: {State: gossip.Dead, Since: time.Now()}, 2: {State: gossip.Alive}}
		began := time.Now().Add(-minAbsence)
		a := &Absences{}
		a.Observe(time.Now(), began, v, there)
		require.Empty(t, a.byMember, "it has just gone")
		time.Sleep(minAbsence)
		a.Observe(time.Now(), began, v, there)
		require.Len(t, a.byMember, 1)

		v.Roster.Members[1].JoinedAt = 7
		there[1] = gossip.Member{State: gossip.Dead, Since: time.Now()}
		a.Observe(time.Now(), began, v, there)
		require.Empty(t, a.byMember, "another has its place")
		time.Sleep(minAbsence)
		a.Observe(time.Now(), began, v, there)
		require.Len(t, a.byMember, 1)
		v.Roster.Members[1].Revoked = true
		a.Observe(time.Now(), began, v, there)
		require.Empty(t, a.byMember, "nobody waits for it")
	})
}
