package rpc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func TestTicketsAreBoundedByTimeHolderAndCount(t *testing.T) {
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

// A replayed command must not use up the ticket that its sender has requested since.
func TestReplayedTicketDoesNotConsumeANewOne(t *testing.T) {
	var tickets Tickets
	holder := envelope.Key{1}
	old := tickets.Issue(holder, time.Hour)
	require.True(t, tickets.Redeem(holder, old))
	fresh := tickets.Issue(holder, time.Hour)
	require.False(t, tickets.Redeem(holder, old))
	require.True(t, tickets.Redeem(holder, fresh))
}
