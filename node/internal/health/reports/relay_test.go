package reports

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
)

// The relay keeps the newest report of each robot, and splits the reports into messages of a valid
// size.
func TestRelayForwardsTheNewestReportOfEachRobot(t *testing.T) {
	p := NewRelay()
	add := func(robot, sequence int) {
		p.Add(&member.Health{Robot: member.Index(robot), Component: "app"}, fmt.Appendf(nil, "%d of %d", sequence, robot), sequence != 1)
	}
	const robots = MaxTogether + 1
	for sequence := range 3 {
		for robot := range robots {
			add(robot, sequence)
		}
	}
	<-p.Waiting
	require.Empty(t, p.Waiting, "one nudge is enough")
	require.Len(t, p.Urgent, 1, "also when a routine one has taken its place")
	messages := p.Take()
	require.Len(t, messages, 2)
	require.Len(t, messages[0].Sealed, MaxTogether)
	require.Equal(t, [][]byte{[]byte("2 of 64")}, messages[1].Sealed)
	require.Empty(t, p.Take())

	add(7, 3)
	require.Empty(t, p.Urgent)
	<-p.Waiting
	require.Equal(t, [][]byte{[]byte("3 of 7")}, p.Take()[0].Sealed)
}

func TestDecodeMessage(t *testing.T) {
	largest := make([][]byte, MaxTogether)
	for i := range largest {
		largest[i] = bytes.Repeat([]byte{1}, MaxBytes)
	}
	for _, c := range []struct {
		name   string
		sealed [][]byte
		ok     bool
	}{
		{"none", nil, false},
		{"one", [][]byte{{1}}, true},
		{"the largest", largest, true},
		{"too many", append(largest, nil), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &Message{Format: Format, Sealed: c.sealed}
			got, err := DecodeMessage(r.Encode())
			if !c.ok {
				require.Error(t, err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, r, got)
		})
	}
}
