package voter

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/model"
)

// reads returns the announcements of an online member that has sent a report.
func reads(level uint) announcedLevel {
	return announcedLevel{gossip: level, report: &member.Report{Health: member.Health{Level: level}, Sealed: []byte(fmt.Sprint("level ", level))}}
}

// levelsOf returns the leader's view of a swarm at level 1 whose members all support level 2. The
// members are r00 to r05 and an operator's node, which sends no reports. r01 to r04 are voters.
func levelsOf() *levels {
	l := &levels{swarm: 1, build: 2, roster: &member.Roster{}, voters: &order.Electorate{Version: 1}, announced: map[member.Index]announcedLevel{}, signed: true, maxAuto: MaxAutoLevel}
	for i := range member.Index(6) {
		l.roster.Members = append(l.roster.Members, member.Member{Index: i, ID: member.ID(fmt.Sprintf("r%02d", i))})
		if l.announced[i] = reads(2); i >= 1 && i <= 4 {
			l.voters.Voters = append(l.voters.Voters, order.Voter{Member: i})
		}
	}
	l.roster.Members = append(l.roster.Members, member.Member{Index: 6, ID: "op", Role: member.Operator})
	l.announced[6] = announcedLevel{gossip: 2}
	return l
}

func TestWhenTheFeatureLevelRises(t *testing.T) {
	const stands = "the swarm is at feature level 1, and this node supports level 2; level 2 is enabled "
	const waits = stands + "when all members support it; waiting for "
	const comes = stands + "as soon as all members have reported their support to the leader"
	only := func(report uint) announcedLevel { return announcedLevel{report: reads(report).report} }
	for _, tt := range []struct {
		name   string
		change func(*levels)
		to     uint   // the proposed level, or 0 for none
		text   string // the status text, or "" for none
	}{
		{"all announce it", func(*levels) {}, 2, comes},
		{"level already newest", func(l *levels) { l.swarm = 2 }, 0, ""},
		{"level already newest here, and the others read more", func(l *levels) {
			l.swarm = 2
			for i := range l.announced {
				l.announced[i] = reads(3)
			}
		}, 0, ""},
		{"the swarm is ahead of this build", func(l *levels) { l.swarm = 3 }, 0, ""},
		{"all are two levels ahead: one at a time", func(l *levels) {
			l.build = 3
			for i := range l.announced {
				l.announced[i] = reads(3)
			}
		}, 2, "the swarm is at feature level 1, and this node supports level 3; level 2 is enabled as soon as all members have reported their support to the leader"},
		{"one is silent", func(l *levels) { delete(l.announced, 5) }, 0, waits + "r05 (not seen yet)"},
		{"the operator's laptop is off", func(l *levels) { delete(l.announced, 6) }, 0, waits + "op (not seen yet)"},
		{"a CI job runs an older build", func(l *levels) {
			l.roster.Members[6].Labels, l.announced[6] = map[string]string{cluster.SpareLabel: cluster.SpareCI}, reads(1)
		}, 2, comes},
		{"one is older", func(l *levels) { l.announced[5] = reads(1) }, 0, waits + "r05 (supports level 1)"},
		{"a voter is older", func(l *levels) { l.announced[2] = reads(1) }, 0, waits + "r02 (supports level 1)"},
		{"one is off that was updated before", func(l *levels) { l.announced[5] = only(2) }, 2, comes},
		{"one is off that was older", func(l *levels) { l.announced[5] = only(1) }, 0, waits + "r05 (supports level 1)"},
		{"one is back that was older, and has not reported", func(l *levels) { l.announced[5] = announcedLevel{gossip: 2, report: reads(1).report} }, 2, comes},
		{"one went back to an older build", func(l *levels) { l.announced[5] = announcedLevel{gossip: 1, report: reads(2).report} }, 0, waits + "r05 (supports level 1)"},
		{"a voter's report is not here", func(l *levels) { l.announced[2] = announcedLevel{gossip: 2} }, 0, waits + "r02 (voter, has not reported its level yet)"},
		{"a voter's report is of before its update", func(l *levels) { l.announced[2] = announcedLevel{gossip: 2, report: reads(1).report} }, 0, waits + "r02 (voter, has not reported its level yet)"},
		{"a voter of an older build never reports", func(l *levels) { l.announced[2] = announcedLevel{gossip: 1} }, 0, waits + "r02 (supports level 1)"},
		{"a voter that was updated is off", func(l *levels) { l.announced[2] = only(2) }, 2, comes},
		{"a voter went back to an older build", func(l *levels) { l.announced[2] = announcedLevel{gossip: 1, report: reads(2).report} }, 0, waits + "r02 (supports level 1)"},
		{"a voter's report is not here, where none come", func(l *levels) { l.announced[2], l.signed = announcedLevel{gossip: 2}, false }, 0, comes},
		{"a voter that the roster does not have", func(l *levels) { l.voters.Voters[0].Member = 9 }, 0, comes},
		{"one is revoked", func(l *levels) { l.roster.Members[5].Revoked = true; delete(l.announced, 5) }, 2, comes},
		{"a voter is revoked and has a seat", func(l *levels) { l.roster.Members[2].Revoked = true; delete(l.announced, 2) }, 0, waits + "r02 (not seen yet)"},
		{"a rollout is open", func(l *levels) { l.rollout = 4 }, 0, stands + "when rollout 4 has ended"},
		{"a rollout is open and one is older", func(l *levels) { l.rollout, l.announced[5] = 4, reads(1) }, 0, waits + "r05 (supports level 1)"},
		{"one was not heard of for a month", func(l *levels) { delete(l.announced, 5); l.longOffline = l.longOffline.With(5) }, 0, waits + "r05 (not seen yet)"},
		{"three are named", func(l *levels) { l.announced = map[member.Index]announcedLevel{2: reads(1), 3: reads(2), 6: reads(2)} }, 0,
			waits + "r00 (not seen yet), r01 (not seen yet), r02 (supports level 1) and 2 more"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := levelsOf()
			tt.change(l)
			d, ok := l.decide(false)
			require.Equal(t, tt.to != 0, ok)
			if ok {
				var sealed [][]byte
				for _, v := range l.voters.Voters {
					sealed = append(sealed, l.announced[v.Member].report.Sealed)
				}
				require.Equal(t, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindLevel, Level: tt.to, Observe: sealed}, d)
			}
			v := l.view()
			if tt.text == "" {
				require.Nil(t, v)
				return
			}
			require.Equal(t, tt.text, v.Text)
			require.LessOrEqual(t, len(v.WaitsFor), maxLevelNames)
		})
	}
}

// From level 3 on, the leader waits for an operator's request. The request in turn waits for all
// members that were online recently.
func TestLevelThatNeedsAnOperatorsRequest(t *testing.T) {
	const stands = "the swarm is at feature level 2, and this node supports level 3; level 3 can be enabled "
	const waits = stands + "when all members support it; waiting for "
	const offer = "the swarm can be upgraded to feature level 3, which adds concurrent rollouts of several components, --only, --replace, --together and rollout skip"
	const command = "; on the operator's laptop, run: starling swarm upgrade"
	for _, tt := range []struct {
		name   string
		change func(*levels)
		asked  uint
		code   VerdictCode
		why    string // the verdict's reason; empty means a decision, unless code is Applied
		text   string // the status text
		left   []member.ID
	}{
		{"all read it", func(*levels) {}, 3, NotLeader, "", offer + command, nil},
		{"its answer was lost", func(*levels) {}, 2, Applied, "", offer + command, nil},
		{"two levels at once", func(*levels) {}, 4, Refused, "cannot enable feature level 4: the swarm is at level 2, and the leader supports level 3", offer + command, nil},
		{"one is silent", func(l *levels) { delete(l.announced, 5) }, 3, Refused, waits + "r05 (not seen yet)", waits + "r05 (not seen yet)", nil},
		{"one was not heard of for a month", func(l *levels) { delete(l.announced, 5); l.longOffline = l.longOffline.With(5) }, 3, NotLeader, "",
			offer + "; the upgrade does not wait for r05 (offline for a month)" + command, []member.ID{"r05"}},
		{"one that was updated was not heard of for a month", func(l *levels) {
			l.announced[5], l.longOffline = announcedLevel{report: reads(3).report}, l.longOffline.With(5)
		}, 3, NotLeader, "", offer + command, nil},
		{"one is back after a month, and older", func(l *levels) { l.announced[5], l.longOffline = reads(2), l.longOffline.With(5) }, 3, Refused, waits + "r05 (supports level 2)", waits + "r05 (supports level 2)", nil},
		{"a voter was not heard of for a month", func(l *levels) { delete(l.announced, 2); l.longOffline = l.longOffline.With(2) }, 3, Refused, waits + "r02 (not seen yet)", waits + "r02 (not seen yet)", nil},
		{"five were not heard of for a month", func(l *levels) {
			l.voters.Voters = l.voters.Voters[:1]
			for i := range 7 {
				if i != 1 {
					delete(l.announced, member.Index(i))
					l.longOffline = l.longOffline.With(i)
				}
			}
		}, 3, NotLeader, "", offer + "; the upgrade does not wait for r00, r02, r03 and 3 more (offline for a month)" + command, []member.ID{"r00", "r02", "r03", "r04", "r05", "op"}},
		{"a voter's report is to come", func(l *levels) { l.announced[2] = announcedLevel{gossip: 3} }, 3, NotLeader, "some voters have not reported their supported feature level to the leader yet",
			waits + "r02 (voter, has not reported its level yet)", nil},
		{"the request has overtaken the laptop's gossip", func(l *levels) { delete(l.announced, 6) }, 3, NotLeader, "the leader has not seen op in gossip yet", waits + "op (not seen yet)", nil},
		{"a rollout is open", func(l *levels) { l.rollout = 4 }, 3, Refused, stands + "when rollout 4 has ended", stands + "when rollout 4 has ended", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := levelsOf()
			l.swarm, l.build = 2, 3
			for i := range l.announced {
				l.announced[i] = reads(3)
			}
			tt.change(l)
			_, ok := l.decide(false)
			require.False(t, ok, "nobody has asked")
			d, code, why := l.decideRequested(tt.asked, "op")
			require.Equal(t, tt.code, code)
			require.Equal(t, tt.why, why)
			require.Equal(t, tt.why == "" && code != Applied, d != nil)
			if d != nil {
				require.Equal(t, tt.asked, d.Level)
				require.Len(t, d.Observe, len(l.voters.Voters))
			}
			v := l.view()
			require.Equal(t, tt.text, v.Text)
			require.Equal(t, tt.left, v.LeftBehind)
			require.True(t, v.Asks)
		})
	}
}

// A swarm starts at the highest level that all online members support.
func TestFirstLevel(t *testing.T) {
	reads := func(level uint8, s gossip.State) gossip.Member {
		return gossip.Member{State: s, Meta: gossip.Meta{Level: level}}
	}
	require.EqualValues(t, 3, FirstLevel(3, nil))
	require.EqualValues(t, 2, FirstLevel(2, map[member.Index]gossip.Member{1: reads(3, gossip.Alive)}))
	require.EqualValues(t, 2, FirstLevel(3, map[member.Index]gossip.Member{1: reads(3, gossip.Alive), 2: reads(2, gossip.Alive), 3: reads(1, gossip.Dead), 4: reads(0, gossip.Alive)}))
}

func TestLevelIsOfferedAWeekAfterAnAgentRollout(t *testing.T) {
	rolled := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	history := []model.Event{{Time: rolled, Kind: model.OrderEvent, Component: "agent"}, {Time: rolled.AddDate(0, 0, 5), Kind: model.OrderEvent, Component: "app"}}
	for days, want := range map[int]string{6: "first, wait until 2027-03-08", 7: "starling swarm upgrade"} {
		l := levels{swarm: 2, build: 3, maxAuto: 2, roster: &member.Roster{}, offerAt: agentSoakEnd(history, rolled.AddDate(0, 0, days))}
		require.Contains(t, l.view().Text, want)
	}
}

func TestOnlyAnUnfinishedRolloutDelaysTheFeatureLevel(t *testing.T) {
	vt := newVoter(t)
	vt.Archive, vt.Absences = &reports.Archive{Health: vt.Health}, &discovery.Absences{}
	vt.Cluster.Gossip, _ = clustertest.Gossip(t, 0)
	vt.Cluster.Keeper.SetView(*clustertest.View(7, nil))
	require.Zero(t, vt.leaderLevels(&rollout.State{}).rollout)
	for status, want := range map[order.Status]uint64{order.Running: 4, order.Held: 4, order.Finished: 0, order.Reverted: 0} {
		require.Equal(t, want, vt.leaderLevels(&rollout.State{Rollout: &rollout.Rollout{ID: 4, Status: status}}).rollout, status)
	}
	require.Nil(t, vt.leaderLevels(&rollout.State{Roster: order.RosterRef{Epoch: 99}}), "the leader lacks the newest members")
}

func TestEveryFeatureLevelIsDescribed(t *testing.T) {
	for level := uint(2); level <= order.Level; level++ {
		require.NotEmpty(t, levelFeatures[level], level)
	}
}
