package stripe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALateSegmentIsResentSoonerIfNoOtherDataWaits(t *testing.T) {
	const rtt = 100 * time.Millisecond
	sent, segment := time.Unix(1000, 0), span{0, minSegment}
	for name, c := range map[string]struct {
		waited  time.Duration
		backlog int64
		want    []span
	}{
		"within TCP's first timeout": {3 * rtt, 0, nil},
		"late":                       {5 * rtt, 0, []span{segment}},
		"late, with other data":      {5 * rtt, minSegment, nil},
		"stalled, with other data":   {12 * rtt, minSegment, []span{segment}},
	} {
		conn := newConn(&Endpoint{}, streamKey{}, nil)
		conn.path.rtt, conn.out.sent, conn.out.written = rtt, segment.to, segment.to+c.backlog
		conn.lanes = []*lane{{flights: []flight{{span: segment, sent: sent}}, progress: sent}, {number: 1}}
		conn.findStalls(sent.Add(c.waited))
		require.Equal(t, c.want, conn.out.resend, name)
	}
}
