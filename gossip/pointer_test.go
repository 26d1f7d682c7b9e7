package gossip

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// readAll reads what is announced, one second apart.
func readAll(b *announcements, at *time.Time) []Heard {
	var out []Heard
	for {
		h, ok := b.next()
		if !ok {
			return out
		}
		out = append(out, h)
		b.read(h, *at)
		*at = at.Add(time.Second)
	}
}

func TestAnnouncementsNewestFirst(t *testing.T) {
	b, now := newAnnouncements(30*time.Second), noon
	require.True(t, b.receive(Heard{pointer(4), 1}, now))
	require.True(t, b.receive(Heard{pointer(6), 3}, now))
	require.True(t, b.receive(Heard{pointer(5), 2}, now))
	require.False(t, b.receive(Heard{pointer(3), 1}, now), "older than what the same member said")
	require.Equal(t, []Heard{{pointer(6), 3}, {pointer(5), 2}, {pointer(4), 1}}, readAll(b, &now))
}

func TestAnnouncementsDropOlderPointers(t *testing.T) {
	b, now := newAnnouncements(30*time.Second), noon
	b.receive(Heard{pointer(4), 1}, now)
	b.receive(Heard{pointer(6), 3}, now)
	require.True(t, b.announce(pointer(5)))
	require.False(t, b.announce(pointer(5)))
	require.False(t, b.announce(pointer(4)))
	require.False(t, b.receive(Heard{pointer(5), 1}, now))
	require.False(t, b.receive(Heard{pointer(4), 1}, now))
	require.Equal(t, []Heard{{pointer(6), 3}}, readAll(b, &now))
}

func TestAnnouncementsShowAContradiction(t *testing.T) {
	b, now := newAnnouncements(30*time.Second), noon
	b.announce(pointer(5))
	fork := Pointer{pointer(5).Pointer, manifest.Sum([]byte("another order"))}
	require.True(t, b.receive(Heard{fork, 2}, now))
	require.Equal(t, []Heard{{fork, 2}}, readAll(b, &now))
}

func TestAnnouncementsRepeatAfterAWhile(t *testing.T) {
	b, now := newAnnouncements(30*time.Second), noon
	b.receive(Heard{pointer(5), 2}, now)
	require.Len(t, readAll(b, &now), 1)
	require.False(t, b.receive(Heard{pointer(5), 2}, now))
	require.True(t, b.receive(Heard{pointer(5), 2}, now.Add(time.Minute)))
	require.Len(t, readAll(b, &now), 1)
}

// A member that announces ever newer false pointers gets only its fair share of reads.
func TestAnnouncementsAreReadFairlyPerMember(t *testing.T) {
	b, now := newAnnouncements(30*time.Second), noon
	var honest int
	for i := range uint64(20) {
		b.receive(Heard{pointer(1000000 + i), 9}, now)
		b.receive(Heard{pointer(5 + i), 2}, now)
		h, ok := b.next()
		require.True(t, ok)
		b.read(h, now)
		now = now.Add(time.Second)
		if h.From == 2 {
			honest++
		}
	}
	require.Equal(t, 10, honest)
}

// Only pointers from members count, and a node ignores echoes of its own.
func TestOnlyPointersOfOtherMembersCount(t *testing.T) {
	m := &Membership{cfg: Config{Self: 1}, table: newTable(1), records: newRecordTable(1, nil), announcements: newAnnouncements(time.Second), announced: make(chan struct{}, 1)}
	for i := range member.Index(3) {
		m.table.joined(Member{Index: i}, noon)
	}
	for from, counts := range map[member.Index]bool{0: true, 1: false, 2: true, 3: false} {
		(&delegate{m}).received((&statement{heard: Heard{pointer(5), from}}).encode(kindPointer), kindPointer)
		require.Equal(t, counts, m.announcements.senders[from] != nil, "member %d", from)
	}
}
