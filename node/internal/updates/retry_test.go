package updates

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func TestTicketsAreBoundInTimeHolderAndNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all tickets
		north, south := envelope.Key{1}, envelope.Key{2}
		late := all.issue(north, time.Second)
		fresh := all.issue(north, time.Minute)
		time.Sleep(time.Second)
		require.False(t, all.redeem(north, late))
		require.False(t, all.redeem(south, fresh))
		require.True(t, all.redeem(north, fresh))

		oldest := all.issue(north, time.Minute)
		for range maxTickets {
			all.issue(south, time.Minute)
		}
		require.Len(t, all.valid, maxTickets)
		require.False(t, all.redeem(north, oldest))
	})
}
