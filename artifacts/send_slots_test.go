package artifacts

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/schedule"
)

func TestSendSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := sendSlots{sent: allSlots, last: time.Now()}
		came := func(c <-chan struct{}) bool {
			synctest.Wait()
			select {
			case <-c:
				return true
			default:
				return false
			}
		}
		var first [maxSendSlots]func()
		for i := range first {
			var c <-chan struct{}
			c, first[i] = all.acquire(1)
			require.True(t, came(c))
		}
		a, endA := all.acquire(1)
		b, endB := all.acquire(1)
		c, endC := all.acquire(1)
		require.Equal(t, []bool{false, false, false}, []bool{came(a), came(b), came(c)})
		first[0]()
		first[0]()
		require.Equal(t, []bool{true, false, false}, []bool{came(a), came(b), came(c)}, "who waits the longest is next")
		endB() // stops waiting
		require.False(t, came(c))
		endA()
		require.True(t, came(c))
		require.False(t, came(b))
		d, endD := all.acquire(1)
		time.Sleep(maxSlotTime - time.Millisecond)
		require.False(t, came(d))
		time.Sleep(2 * time.Millisecond)
		require.True(t, came(d), "a turn that lasts too long is over")
		for _, end := range append(first[:], endC, endD) {
			end()
		}
		require.Zero(t, all.inUse)
		require.Empty(t, all.queue)
	})
}

func TestSendSlotsExpireSoonerIfManyPeersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all sendSlots
		var last <-chan struct{}
		began := time.Now()
		for range MaxServed {
			last, _ = all.acquire(1) // no slot is ever released
		}
		<-last
		require.LessOrEqual(t, time.Since(began), maxSlotWait)
		time.Sleep(maxSlotTime)
		synctest.Wait()
		require.Zero(t, all.inUse)
		require.Less(t, maxSlotWait, schedule.MinPatience)
	})
}

func TestSendSlotsRampUpFromOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all sendSlots
		inUse := func() int {
			synctest.Wait()
			all.mu.Lock()
			defer all.mu.Unlock()
			return all.inUse
		}
		queue := func() (ends []func()) {
			for range allSlots + 2*maxSendSlots {
				_, end := all.acquire(1)
				ends = append(ends, end)
			}
			return ends
		}
		for sent, end := range queue() {
			if sent <= allSlots+1 {
				require.Equal(t, min(1+sent, maxSendSlots), inUse(), "after %d pieces", sent)
			}
			end()
		}
		time.Sleep(slotIdleReset)
		ends := queue()
		require.Equal(t, 1, inUse(), "it has rested")
		time.Sleep(firstSlotTime)
		require.Equal(t, maxSendSlots, inUse(), "a slow receiver does not hold up the others")
		for _, end := range ends {
			end()
		}
	})
}

func TestTightWindowAllowsOneSendSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := sendSlots{sent: allSlots, last: time.Now(), tight: func() int64 { return 10_000 }}
		began := time.Now()
		_, endStalled := all.acquire(100_000)
		defer endStalled()
		next, end := all.acquire(100_000)
		defer end()
		<-next
		require.Equal(t, tightSlotPieces*10*time.Second, time.Since(began))
	})
}
