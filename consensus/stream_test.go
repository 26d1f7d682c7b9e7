package consensus

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A non-voter's connection is closed before any byte is read. A voter that sends the same bytes is
// accepted.
func TestStreamsOfNonVotersAreClosed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		s.leader()
		hello := (&streamLayer{genesis: s.genesis.Seal().Digest()}).hello(voter(0).Server)
		says := func(i int) error {
			c, err := s.hub.port(voter(i).Key).Dial(t.Context(), voter(0).Key)
			require.NoError(t, err)
			defer c.Close()
			if err := c.SetDeadline(time.Now().Add(10 * testH)); err != nil {
				return err // already closed
			}
			if _, err := c.Write(hello); err != nil {
				return err
			}
			_, err = c.Read(make([]byte, 1))
			return err
		}
		listens := func(err error) bool { // an accepted connection stays idle until the deadline
			var late net.Error
			return errors.As(err, &late) && late.Timeout()
		}
		require.False(t, listens(says(9)))
		s.stop(3)
		require.True(t, listens(says(3)))
	})
}
