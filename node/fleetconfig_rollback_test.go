package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

func TestRollbackHasAShortTrialOnlyForAPairThatHasPassedATrial(t *testing.T) {
	const release = "" // a step that ships a new release of app; other steps apply a mode
	for name, c := range map[string]struct {
		steps     []string
		component string // the component that is rolled back
		short     bool
	}{
		"release with its earlier values":   {[]string{"fast", release}, "app", true},
		"release with newer values":         {[]string{"fast", release, "slow"}, "app", false},
		"settings with their last release":  {[]string{release, "fast", "slow"}, fleetconfig.Component, true},
		"settings with a different release": {[]string{"fast", "slow", release}, fleetconfig.Component, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newConfiguredRobot(t)
			for _, step := range c.steps {
				if step == release {
					r.shipUntil("1.1.0", order.Finished)
				} else {
					r.awaitRollout(r.apply(step), order.Finished)
				}
			}
			r.restartNode(func(cfg *Config) {
				cfg.Components[0].MinHealthy, cfg.Components[0].HealthyDeadline = time.Hour, 2*time.Hour
			})
			r.wait("the robot leads", func() bool { return r.robots[0].Status().Self.Leader })
			r.awaitConfig("the settings are open", func(component.Snapshot) bool { return true })

			v, starts := r.op.cluster.ReadyView(), len(r.app.Starts())
			previous := v.Order.Component(c.component).Previous
			in := rollout.Intent{
				Format: rollout.IntentFormat, Swarm: v.Swarm, Counter: uint64(time.Now().UnixNano()),
				Verb: rollout.VerbRollback, Rollout: v.Order.Rollouts, To: previous,
			}
			require.NoError(t, r.op.Propose(r.ctx, &rollout.Decision{Format: rollout.DecisionFormat, Kind: rollout.KindIntent, Intent: in.Seal().Sign(r.operator).Encode()}))

			app := r.robots[0].programs.Named("app")
			runner := app
			if c.component == fleetconfig.Component {
				runner = r.robots[0].programs.Config.Load()
			}
			r.wait("the rollback is committed, or has outlasted a short trial", func() bool {
				s := runner.Status()
				outlasted := s.Phase == member.Trial && len(r.app.Starts()) > starts && app.Uptime() > 5*time.Second
				return s.Committed == previous || outlasted && !c.short
			})
			require.Equal(t, c.short, runner.Status().Committed == previous)
		})
	}
}
