package rpc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func TestTicketsAreBoundInTimeHolderAndNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Tickets
		north, south := envelope.Key{1}, envelope.Key{2}
		late := all.Issue(north, time.Second)
		fresh := all.Issue(north, time.Minute)
		time.Sleep(time.Second)
		require.False(t, all.Redeem(north, late))
		require.False(t, all.Redeem(south, fresh))
		require.True(t, all.Redeem(north, fresh))

		oldest := all.Issue(north, time.Minute)
		for range maxTickets {
			all.Issue(south, time.Minute)
		}
		require.Len(t, all.valid, maxTickets)
		require.False(t, all.Redeem(north, oldest))
	})
}
