package remote

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

func TestACommandIsResumedOnlyWithinOneBoot(t *testing.T) {
	for boot, resumed := range map[string]bool{statedir.BootID(): true, "before a power cut": false} {
		r := newRobot(t, "app")
		path := r.Cluster.Dir.Path(savedJobFile)
		command := control.Command{Action: control.Restart, Component: "app", Ticket: "ticket"}
		require.NoError(t, statedir.Save(path, savedJob{Command: command, Receipt: []byte("pending"), Boot: boot}))
		a := r.request(laptop, request{Step: stepResult, Ticket: command.Ticket})
		require.Equal(t, resumed, a.Refusal == "", a.Refusal)
		require.NoFileExists(t, path)
	}
}
