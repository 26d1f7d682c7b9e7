package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/model"
)

func warningAbout(code string, robots ...string) model.Warning {
	return model.Warning{Code: code, Text: code, Next: "fix " + code, About: &model.Subject{Robots: robots}}
}

func TestAReplacedRobotWithoutItsSecretIsOneProblem(t *testing.T) {
	effects := []model.Warning{
		warningAbout("rollout_missing", "r3"), warningAbout("program_down", "r3"), warningAbout("failed_active", "r3"),
	}
	root, other := warningAbout("secrets_unsealed", "r3"), warningAbout("ill", "r1", "r3")
	s := &model.Status{Joined: true, Swarm: "orchard", Order: &model.OrderView{}, Warnings: append(effects[:3:3], other, root)}
	a := Assess(s, nil)
	require.Equal(t, []model.HealthProblem{{Warning: root, Consequences: effects}, {Warning: other}}, a.Problems, "r1 has its secrets")
	require.Equal(t, "Swarm orchard needs attention: 2 problems", a.Headline)

	f := Finding{Condition: alertstate.Condition{Key: alertstate.Key{Member: "r3"}, Description: alertstate.Description{Code: "program_down", Text: "down"}}}
	nameRootCause(s.Warnings, &f)
	require.Equal(t, []string{"down; probable cause: secrets_unsealed", root.Next}, []string{f.Text, f.Next})
}

func TestOneFailingRobotIsOneProblem(t *testing.T) {
	about := func(code, component string) model.Warning {
		w := warningAbout(code, "r2")
		w.About.Component = component
		return w
	}
	for _, c := range []struct{ root, effect model.Warning }{
		{about("keeps_ending", "app"), about("failed_active", fleetconfig.Component)},
		{about("robot_rolled_back", "app"), about("rollout_held", "app")},
		{warningAbout("node_crashed", "r2"), warningAbout("robot_node_crashed", "r2")},
	} {
		s := &model.Status{Joined: true, Order: &model.OrderView{}, Warnings: []model.Warning{c.effect, c.root}}
		require.Equal(t, []model.HealthProblem{{Warning: c.root, Consequences: []model.Warning{c.effect}}}, Assess(s, nil).Problems)
	}
}

func TestANodeThatHasJustStartedKnowsOfNoOfflineRobot(t *testing.T) {
	s := &model.Status{Joined: true, Swarm: "lab", Order: &model.OrderView{}, IntermittentPower: true, Starting: true}
	nodes := []model.NodeView{{ID: "r1", Role: member.Robot.String(), State: model.Unheard}}
	a := Assess(s, nodes)
	require.Equal(t, "Swarm lab: this node has just started, and has found 0 of 1 robot so far", a.Headline)
	require.Equal(t, model.HealthUnknown, a.Members[0].Health)
	s.Starting = false
	require.Equal(t, model.HealthOffline, Assess(s, nodes).Members[0].Health)
}

// rootOf ends only if causation has no cycle.
func TestCausationHasKnownCodesAndNoCycle(t *testing.T) {
	causes := map[string]bool{}
	for _, row := range causation {
		for _, code := range row.causes {
			require.True(t, code == offlineCode || ConditionOf(code) != nil, code)
			causes[code] = true
		}
		for _, code := range row.effects {
			require.NotNil(t, ConditionOf(code), code)
			require.False(t, causes[code], code)
		}
	}
}
