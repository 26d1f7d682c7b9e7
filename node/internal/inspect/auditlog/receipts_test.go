package auditlog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

func TestReceiptsAreRecordedOnceWithinTheirOwnLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, member.Base, 1)
		receipts := func() int {
			_, kinds, _ := b.at(time.Now())
			return kinds[audit.Receipt]
		}
		for i := range 2 * reportBurst {
			b.says(1, fmt.Sprint(i), member.Committed)
		}
		for _, receipt := range []string{"pending", "done", "pending", "done"} {
			b.RecordReceipt(audit.Receipt, 1, []byte(receipt), false)
		}
		require.Equal(t, 2, receipts())
		for i := range 2 * reportBurst {
			b.RecordReceipt(audit.Receipt, 1, fmt.Append(nil, i), false)
		}
		require.Equal(t, reportBurst, receipts())
		b.RecordReceipt(audit.Receipt, 1, []byte("requested by this node"), true)
		require.Equal(t, reportBurst+1, receipts())
	})
}
