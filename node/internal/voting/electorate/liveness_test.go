package electorate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

// A voter counts as unreachable only for probes to which its replica did not respond.
func TestVoterIsUnreachableOnlyAfterFailedProbes(t *testing.T) {
	seat := func(i int, server string) order.Voter {
		return order.Voter{Key: envelope.KeyOf(testKey(byte(i))), Server: server}
	}
	a, b := seat(1, "a"), seat(2, "b")
	begin := time.Unix(1_800_000_000, 0)
	at := func(minutes int) time.Time { return begin.Add(time.Duration(minutes) * time.Minute) }
	r := NewLiveness(time.Minute)
	r.Watch(&order.Electorate{Voters: []order.Voter{a, b}}, begin)
	unheard := func(v order.Voter, minutes int) time.Duration {
		d, _ := r.Unreachable(v.Key, at(minutes))
		return d
	}
	for i := 1; i <= 5; i++ {
		r.Record(a.Key, Response{Server: "a", Ready: true}, at(i))
		r.Record(b.Key, Response{Ready: true}, at(i)) // the node responds, but its replica is not running
	}
	require.Zero(t, unheard(a, 5))
	require.Equal(t, 5*time.Minute, unheard(b, 5))
	require.Equal(t, 5*time.Minute, unheard(b, 65), "an hour in which nobody asked")
	require.Zero(t, unheard(a, 65))
	r.Record(a.Key, Response{}, at(66))
	require.Equal(t, time.Minute, unheard(a, 66))

	r.Record(b.Key, Response{Server: "b"}, at(67))
	require.Zero(t, unheard(b, 67))
	r.Record(b.Key, Response{Lost: "b"}, at(68))
	_, lost := r.Unreachable(b.Key, at(68))
	require.True(t, lost)
	r.Record(b.Key, Response{Lost: "an earlier one"}, at(69))
	_, lost = r.Unreachable(b.Key, at(69))
	require.False(t, lost)

	again := seat(2, "b-v7")
	for range 9 {
		r.Record(b.Key, Response{}, at(80))
	}
	r.Watch(&order.Electorate{Voters: []order.Voter{again}}, at(80))
	require.Zero(t, unheard(again, 80), "a new seat of the same key")
	require.Zero(t, unheard(a, 80), "no seat any more")
	r.Record(a.Key, Response{}, at(81))
	require.Zero(t, unheard(a, 90))
	r.Record(again.Key, Response{}, at(90))
	require.NotZero(t, unheard(again, 90))
	r.Reset()
	require.Zero(t, unheard(again, 90))
}
