package incident

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node"
)

var errLink = errors.New("no link")

// A link carries pieces of at most 5000 bytes from a robot that restarts once.
type link struct {
	streams [2][]byte
	ids     []string
	asked   int
	dies    int // the number of the request at which it restarts
}

func (l *link) ask(_ context.Context, q *node.EvidenceRequest) (*node.EvidencePiece, error) {
	if len(l.ids) == 0 || l.ids[len(l.ids)-1] != q.ID {
		l.ids = append(l.ids, q.ID)
	}
	if l.asked++; q.Bytes > 5000 || l.asked >= l.dies {
		return nil, errLink
	}
	if len(l.ids) == 1 && q.Offset > 20_000 {
		return &node.EvidencePiece{Gone: true}, nil
	}
	s := l.streams[len(l.ids)-1]
	return &node.EvidencePiece{Total: int64(len(s)), Data: s[q.Offset:min(q.Offset+q.Bytes, int64(len(s)))]}, nil
}

func TestFetchOutlastsABadLinkAndARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		streams := [2][]byte{bytes.Repeat([]byte("before "), 9000), bytes.Repeat([]byte("after "), 3000)}
		for _, dies := range []int{1000, 4} {
			l, file := &link{streams: streams, dies: dies}, scratch(t)
			f := &Download{Call: l.ask, Progress: func(_, _ int64) {}, ShouldRetry: func(_ error, silent time.Duration, _ bool) bool { return silent < time.Minute }}
			began := time.Now()
			err := f.Run(t.Context(), file, node.EvidenceRequest{})
			got, unread := io.ReadAll(f.Stream(file))
			require.NoError(t, unread)
			require.Equal(t, l.ids[len(l.ids)-1], f.RequestID)
			if dies == 4 {
				require.ErrorIs(t, err, errLink)
				require.InDelta(t, 60, time.Since(began).Seconds(), 3)
				require.Equal(t, streams[0][:4096], got, "what has come is kept")
			} else {
				require.NoError(t, err)
				require.Equal(t, streams[1], got)
			}
		}
	})
}

func TestFetchEndsOnInvalidResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, p := range []node.EvidencePiece{{}, {Gone: true}, {Total: 5}, {Total: -1, Data: []byte("x")}, {Total: 1 << 40, Data: []byte("x")}} {
			f := &Download{Call: func(context.Context, *node.EvidenceRequest) (*node.EvidencePiece, error) { return &p, nil }}
			require.Error(t, f.Run(t.Context(), scratch(t), node.EvidenceRequest{}), "%+v", p)
			require.Zero(t, f.Bytes)
		}
	})
}
