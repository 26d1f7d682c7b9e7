package invitecmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
)

func TestInviteExpiresAfterAWeekByDefault(t *testing.T) {
	cmd := NewInvite(&cli.Env{})
	require.Equal(t, "7d", cmd.Flags().Lookup("expires").DefValue)
	o := enroll.InviteOptions{Expires: "7d", Uses: 1}
	q, err := o.Request()
	require.NoError(t, err)
	require.EqualValues(t, 7*24*3600, q.Seconds)
}
