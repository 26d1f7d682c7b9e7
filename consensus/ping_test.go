package consensus

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestPingFailsOnlyOnAStuckReplica(t *testing.T) {
	bubble(t, func(t *testing.T) {
		s := newSwarm(t, 4).found()
		ask := func(i int) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return s.seats[i].r.Ping(ctx)
		}
		for i := range s.seats {
			require.NoError(t, ask(i))
		}
		// A blocking observer stalls Raft's main goroutine when it loses leadership.
		lead := s.leader()
		r, deaf := s.seats[lead].r.engine.Load().raft, make(chan raft.Observation)
		o := raft.NewObserver(deaf, true, nil)
		r.RegisterObserver(o)
		s.hub.cut(s.seats[lead].voter.Key, true)
		err := ask(lead)
		gone := make(chan struct{})
		go func() {
			r.DeregisterObserver(o)
			close(gone)
		}()
		for listening := true; listening; {
			select {
			case <-deaf:
			case <-gone:
				listening = false
			}
		}
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, ask(lead), "without followers it is alive all the same")
	})
}
