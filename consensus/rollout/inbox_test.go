package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/order"
)

func TestTheReportThatCompletesTheExposureIsObservedAtOnce(t *testing.T) {
	g := newRig(t, 20, 4, 2)
	g.release("1.0.0", 1)
	require.NoError(t, g.apply(g.startOf("1.0.0", func(p *Plan, _ *Extract) {
		p.CanaryGate.SoakSeconds, p.CanaryGate.ExposureSeconds = 10, 1000
	})))
	canaries := members(g.untilBatch(order.Canary).Open)
	require.NoError(t, g.observe(g.commits(20, canaries...)...))
	l := newLeader(g)
	l.say(g.commits(30, canaries[0])[0])
	require.Zero(t, l.c.since, "nothing waits to be observed")
	l.say(g.commits(1000, canaries[0])[0])
	require.Equal(t, l.at, l.c.since)
}
