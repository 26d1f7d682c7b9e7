package update

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// The power may have failed before the switch. The voters would count a robot as failed that first
// claims to run the new release, and then does not.
func TestAnInterruptedTrialClaimsNoSwitchBeforeTheLinkIsRead(t *testing.T) {
	rec := Baseline("app", A, SlotRecord{Release: release("v1", 0)})
	rec.Phase, rec.Into, rec.Target = member.Trial, B, release("v2", 0)
	rec.Slots[B].Release = rec.Target
	u := &Updater{rec: rec}
	require.Equal(t, release("v1", 0), u.Status().Running)
}
