package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// Robots without enough disk space update last, and a warning names them and the remedy.
func TestPlanNamesRobotsWithoutDiskSpace(t *testing.T) {
	v := &Operator{Roster: &member.Roster{Members: []member.Member{{ID: "op", Role: member.Operator}, {ID: "r01", Index: 1}, {ID: "r02", Index: 2}, {ID: "r03", Index: 3}}}}
	const mib = 1 << 20
	draft := func(lacks ...int64) *Draft {
		p := &Draft{Plan: &rollout.Plan{InstallDeadlineSeconds: 24 * 3600}, Release: &manifest.Release{Version: "1.5.0"}, diskSpace: node.Room{Schema: node.RoomSchema}}
		p.Preview = &rollout.Preview{Robots: 2, Stages: []rollout.StagePreview{{Robots: member.Set(nil).With(1)}, {Robots: member.Set(nil).With(2)}}}
		for i, lack := range lacks { // the last response is from a robot that is not in the roster
			p.diskSpace.Robots = append(p.diskSpace.Robots, node.RobotRoom{ID: member.ID([]string{"r01", "r02", "r03", "gone"}[i]), LackBytes: lack, ReserveBytes: 64 * mib})
		}
		return p
	}
	for _, tt := range []struct {
		name  string
		lacks []int64
		late  []int
		want  string
	}{
		{"nobody answers", nil, nil, ""},
		{"all have room", []int64{0, 0, 0}, nil, ""},
		{"one that takes no part", []int64{0, 0, mib, mib}, []int{3}, ""},
		{"one", []int64{0, 310 * mib}, []int{2}, "not enough disk space for 1.5.0 on r02 (needs 310.0 MiB more): free disk space there (try starling store gc); until then, the rollout continues without this robot"},
		{"two, for their reserve", []int64{3 * mib, 2 * mib}, []int{1, 2}, "not enough disk space for 1.5.0 on r01 r02 (need up to 3.0 MiB more): free disk space there (try starling store gc) or lower the reserve setting in robot.yaml; until then, no robot can update"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := draft(tt.lacks...)
			require.NoError(t, p.queryDiskSpace(t.Context(), v))
			p.markFullDisks(v)
			require.Equal(t, tt.late, p.unready.All())
			require.Equal(t, tt.want, p.diskSpaceWarning(v))
		})
	}

	p := draft(310 * mib)
	p.Plan.Choice.Together = member.Set(nil).With(1).With(2)
	require.Contains(t, p.diskSpaceWarning(v), "; until then, the robots of --together wait for up to 24h (--install-deadline)")
}
