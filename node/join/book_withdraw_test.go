package join

import (
	"io/fs"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

func TestWithdrawnInviteAdmitsNoRobot(t *testing.T) {
	now, robot := time.Now(), envelope.Key{2}
	b, err := OpenBook(t.TempDir())
	require.NoError(t, err)
	i, err := New(Invite{Swarm: "orchard", Root: manifest.Sum(nil), Operator: envelope.Key{1}, Uses: 2, Expires: now.Add(time.Hour)})
	require.NoError(t, err)
	require.NoError(t, b.Add(i))
	q, err := i.Request(robot, "r07", "linux/arm64", 1)
	require.NoError(t, err)

	unlock, err := b.lock()
	require.NoError(t, err)
	_, _, err = b.Use(q, robot, now)
	require.ErrorIs(t, err, ErrBookBusy, "a use would write over the withdrawal")
	unlock()

	e, err := b.Withdraw(t.Context(), i.ID, now)
	require.NoError(t, err)
	require.False(t, e.Invite.Expires.After(now), "an older node looks at nothing else")
	_, why, err := b.Use(q, robot, now.Add(-time.Hour))
	require.NoError(t, err)
	require.Equal(t, Withdrawn, why, "also by a clock that was set back")
	require.Equal(t, ExpiredAt, why.Sent(), "an older robot knows no other")
	_, err = b.Withdraw(t.Context(), "../"+i.ID, now)
	require.ErrorIs(t, err, fs.ErrNotExist)
}
