package planning

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node"
)

func TestShortInstallDeadlineWarnsOnlyBelowRecoveryLevel(t *testing.T) {
	p := &rollout.Plan{InstallDeadlineSeconds: 5, SilenceDeadlineSeconds: 60}
	require.Contains(t, deadlineWarning(p, &node.OrderView{Level: rollout.RecoveryLevel - 1}), "stops responding during its update may be deferred after 5")
	require.Empty(t, deadlineWarning(p, &node.OrderView{Level: rollout.RecoveryLevel}))
}
