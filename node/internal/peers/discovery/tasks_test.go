package discovery

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

func TestFailingTaskBacksOffAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, began := newTaskQueue(), time.Now()
		seconds := make(chan int, 100)
		go q.run(t.Context(), time.Second, func(context.Context, envelope.Key, int) bool {
			seconds <- int(time.Since(began) / time.Second)
			return false
		})
		q.start(envelope.Key{1})
		time.Sleep(4 * time.Second)
		q.start(envelope.Key{1})
		time.Sleep(24 * time.Hour)
		var got []int
		for len(seconds) > 0 {
			got = append(got, <-seconds)
		}
		require.Equal(t, []int{0, 1, 3, 4, 5, 7, 11, 19, 35, 67}, got)
	})
}

func TestTaskRepeatsIfStartedWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, ran := newTaskQueue(), make(chan envelope.Key)
		go q.run(t.Context(), time.Second, func(_ context.Context, key envelope.Key, _ int) bool {
			ran <- key
			return true
		})
		q.start(envelope.Key{1})
		synctest.Wait()
		q.start(envelope.Key{1})
		<-ran
		<-ran
		synctest.Wait()
		require.Empty(t, q.tasks)
	})
}
