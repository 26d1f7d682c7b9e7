package remote

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/membership/cluster/clustertest"
)

func TestARollbackFailsIfTheProgramDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRobot(t, "app")
		j := &job{Command: control.Command{Action: control.Rollback, Component: "app"}, program: r.Programs.Components()[0], from: clustertest.Ref("2", 2), resumed: true}
		receipt, _ := r.execute(t.Context(), j)
		require.Equal(t, control.Failed, receipt.Outcome, receipt.Text)
		require.Contains(t, receipt.Text, "has not passed its probes")
	})
}

func TestHintsAfterARollback(t *testing.T) {
	c := &control.Command{Action: control.Rollback, Component: "app"}
	for _, x := range []struct {
		outcome control.Outcome
		cause   cause.Code
		paused  bool
		hint    string
	}{
		{control.Done, "", false, "to undo the rollback, run: starling node retry r01"},
		{control.Done, cause.NoPreviousRelease, false, ""},
		{control.Failed, "", false, "starling logs r01"},
		{control.Failed, cause.CommandAfterRemoteStop, true, "starling program start r01"},
	} {
		r, a := &control.Receipt{Outcome: x.outcome}, &response{Format: causeFormat, Cause: x.cause, Sole: true}
		require.Equal(t, x.paused, isPaused(c, r, a))
		require.Equal(t, x.hint, deriveHint(c, "r01", r, a))
	}
}
