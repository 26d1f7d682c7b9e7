package bundle

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// TestWritebackLosesNoError simulates a sync error that is reported only once, as on Linux.
func TestWritebackLosesNoError(t *testing.T) {
	errDisk := errors.New("disk")
	for name, hear := range map[string]func(*writeback) error{
		"by the next sync": func(w *writeback) error { return w.notifySize(4 * syncBytes) },
		"at the end":       (*writeback).wait,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var sent int64
				disk := make(chan error)
				w := writeback{
					send: func(off, n int64) { require.Equal(t, sent, off); sent += n },
					sync: func() error { return <-disk },
				}
				for _, bytes := range []int64{1, sendBytes, syncBytes, 3 * syncBytes} { // a second sync would block for ever
					require.NoError(t, w.notifySize(bytes))
					synctest.Wait()
				}
				require.EqualValues(t, syncBytes, sent)
				disk <- errDisk
				synctest.Wait()
				require.ErrorIs(t, hear(&w), errDisk)
				require.NoError(t, w.wait())
			})
		})
	}
}
