package robotcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

func TestRefusedLockActionHintsAtTheConfiguration(t *testing.T) {
	for _, tt := range []struct{ mode, action, want string }{
		{"", "hold", "no update lock is configured"}, {"", "release", "no update lock is configured"}, {"permit", "hold", "is in mode permit"}, {"hold", "permit", "is in mode hold"},
		{"hold", "hold", ""}, {"permit", "permit", ""}, {"hold", "release", ""},
	} {
		err := checkLockAction(&node.GateView{Component: "nav", Mode: tt.mode}, tt.action)
		if tt.want == "" {
			require.NoError(t, err, "%+v", tt)
			continue
		}
		require.ErrorContains(t, err, tt.want, "%+v", tt)
		require.Contains(t, api.ProblemOf(err).Next, "nav: {gate: {mode: ")
	}
}
