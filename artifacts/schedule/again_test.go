package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A metered seed repeats pieces only after a period without activity, each to one downloader.
func TestMeteredSeedRepeatsOffersOnlyWhenIdle(t *testing.T) {
	o := NewOffers(6, rand.New(rand.NewPCG(1, 2)))
	require.Empty(t, o.Again())
	o.SetOwnCost(Metered)
	o.Mine(all(6))
	o.Join("keeper", nil)
	for range 3 {
		for _, of := range o.Next() {
			o.Has("keeper", []uint32{uint32(of.Piece)})
		}
	}
	require.False(t, o.Lacking())
	o.Join("a", nil)
	o.Join("b", nil)
	require.Empty(t, o.Next(), "all is held by somebody")
	require.True(t, o.Lacking())
	seen := map[int]bool{}
	for _, of := range o.Again() {
		require.NotEqual(t, Peer("keeper"), of.Peer)
		require.False(t, seen[of.Piece], "it is on its way to one of them")
		seen[of.Piece] = true
	}
	require.Len(t, seen, 4, "two for each")
	require.NoError(t, o.check())
	require.Empty(t, o.Again(), "as many as one may be offered")
	for _, p := range []Peer{"a", "b", "keeper"} {
		o.Has(p, []uint32{0, 1, 2, 3, 4, 5})
	}
	require.False(t, o.Lacking())
	require.Empty(t, o.Again())
	require.NoError(t, o.check())
}

// A seed makes just enough offers to keep its link busy. If those peers download nothing, the next
// pieces are offered to others.
func TestOpenOffersAreBounded(t *testing.T) {
	const pieces = 4 * MaxOpenOffers
	o := NewOffers(pieces, rand.New(rand.NewPCG(1, 2)))
	o.Mine(all(pieces))
	for i := range 2 * MaxOpenOffers {
		o.Join(Peer(rune('a'+i)), nil)
	}
	first := o.Next()
	require.Len(t, first, freshOffers)
	require.Empty(t, o.Next())
	o.Has(first[0].Peer, []uint32{uint32(first[0].Piece)})
	require.Len(t, o.Next(), 1)
	offered := map[int]bool{}
	for _, of := range first {
		offered[of.Piece] = true
	}
	more := o.Again()
	require.Len(t, more, MaxOpenOffers)
	for _, of := range more {
		require.False(t, offered[of.Piece], "piece %d is on its way", of.Piece)
	}
	require.NoError(t, o.check())
}

// Slow members keep their offers, and the members that keep pace still get as many offers as
// before.
func TestSlowPeersDoNotReduceOffersToOthers(t *testing.T) {
	const pieces, slow = 100, freshOffers - 1
	o := NewOffers(pieces, rand.New(rand.NewPCG(1, 2)))
	o.Mine(all(pieces))
	for i := range slow {
		o.Join(Peer(fmt.Sprint("slow ", i)), nil)
	}
	require.Len(t, o.Next(), freshOffers)
	o.Leave("slow 0") // it has one or two offers
	for i := range 12 {
		o.Join(Peer(fmt.Sprint("quick ", i)), nil)
	}
	var open []Offer
	for range 2 * freshOffers {
		open = append(open, slices.DeleteFunc(o.Next(), func(of Offer) bool { return of.Peer >= "slow" })...)
		o.Has(open[0].Peer, []uint32{uint32(open[0].Piece)})
		open = open[1:]
	}
	require.GreaterOrEqual(t, len(open)+len(o.Next()), freshOffers)
	require.NoError(t, o.check())
}

// Offline, slow or malicious peers that ignore their offers do not keep the seed from offering the
// remaining pieces to others.
func TestIgnoredOffersDoNotBlockTheSeed(t *testing.T) {
	const pieces = 300
	for _, dead := range []int{4, 12, 40} {
		o := NewOffers(pieces, rand.New(rand.NewPCG(1, 2)))
		o.Mine(all(pieces))
		for i := range dead {
			o.Join(Peer(fmt.Sprint("dead ", i)), nil)
		}
		for i := range 12 {
			o.Join(Peer(fmt.Sprint("live ", i)), nil)
		}
		out, silences := 0, 0
		for out < pieces-MaxOffers*dead {
			offers := o.Next()
			if len(offers) == 0 {
				silences++
				require.Less(t, silences, 4, "%d of %d pieces are out, %d members take nothing", out, pieces, dead)
				offers = o.Again()
			}
			for _, of := range offers {
				if of.Peer >= "live" {
					o.Has(of.Peer, []uint32{uint32(of.Piece)})
					out++
				}
			}
			require.NoError(t, o.check())
		}
	}
}

func TestRemotePeersGetRepeatsOnlyIfTheyForwardSlowly(t *testing.T) {
	const pieces = 2 * staleOfferAge
	for _, forward := range []bool{false, true} {
		o := NewOffers(pieces, rand.New(rand.NewPCG(1, 2)))
		o.Mine(all(pieces))
		for _, p := range []Peer{"a", "b", "c"} {
			o.Join(p, nil)
			o.SetCost(p, Remote)
		}
		sent := 0
		for offers := o.Next(); len(offers) > 0; offers = o.Next() {
			for _, of := range offers {
				sent++
				if o.Has(of.Peer, []uint32{uint32(of.Piece)}); forward {
					o.Has("a", []uint32{uint32(of.Piece)})
					o.Has("b", []uint32{uint32(of.Piece)})
				}
			}
		}
		require.Equal(t, map[bool]int{false: 3 * pieces, true: pieces}[forward], sent)
	}
}

// On a long link, the seed learns late of the pieces that members forward. Repeats would then take
// its uplink from pieces that no member has yet.
func TestNoRepeatsWhileForwardedPiecesMayBeInTransit(t *testing.T) {
	const pieces = 24
	o := NewOffers(pieces, rand.New(rand.NewPCG(1, 2)))
	o.Mine(all(pieces))
	for _, p := range []Peer{"a", "b", "c"} {
		o.Join(p, nil)
		o.SetPipeline(p, MaxPipeline)
	}
	offers := o.Next()
	require.Len(t, offers, pieces)
	for _, of := range offers[:pieces/2] {
		o.Has(of.Peer, []uint32{uint32(of.Piece)})
		require.Empty(t, o.Next())
	}
	o.Has(offers[pieces/2].Peer, []uint32{uint32(offers[pieces/2].Piece)})
	require.NotEmpty(t, o.Next(), "no member has forwarded anything")
}
