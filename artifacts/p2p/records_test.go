package p2p

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRecordWalkIsIndependentOfSplitting feeds records in parts of every length. The missing size of
// the current record must not depend on how the data was split.
func TestRecordWalkIsIndependentOfSplitting(t *testing.T) {
	var all []byte
	var missing []int // bytes missing from the record, indexed by bytes received
	for _, n := range []int{300, 0, 1, 17} {
		head := make([]byte, recordHeaderBytes)
		binary.BigEndian.PutUint16(head[3:], uint16(n))
		all = append(append(all, head...), make([]byte, n)...)
		missing = append(missing, 0, 0, 0, 0, 0) // unknown until the header is complete
		for rest := n; rest > 0; rest-- {
			missing = append(missing, rest)
		}
	}
	missing = append(missing, 0)
	for part := 1; part <= len(all); part++ {
		var w recordTracker
		for at := 0; at < len(all); {
			end := min(at+part, len(all))
			w.advance(all[at:end])
			at = end
			require.Equal(t, missing[at], w.rest, "in parts of %d, after %d bytes", part, at)
		}
	}
}

// TestBytesNeededIsExact checks bytesNeeded after each byte of a write that is split into TLS
// records. If the result were too high, the reader would sleep forever. If it were too low, the
// reader would wake up needlessly.
func TestBytesNeededIsExact(t *testing.T) {
	for _, plain := range []int{1, 300, maxRecordBytes, maxRecordBytes + 1, 3*maxRecordBytes + 700} {
		var all []byte
		var whole []int // readable plaintext bytes, indexed by bytes received
		for done := 0; done < plain; done += maxRecordBytes {
			n := min(plain-done, maxRecordBytes)
			record := make([]byte, recordHeaderBytes+n+recordOverhead)
			binary.BigEndian.PutUint16(record[3:], uint16(n+recordOverhead))
			all, whole = append(all, record...), append(whole, slices.Repeat([]int{done}, len(record))...)
		}
		var w recordTracker
		for at := range all {
			if got := w.bytesNeeded(plain - whole[at]); got != len(all)-at {
				t.Fatalf("%d bytes for %d, after %d of %d", got, plain, at, len(all))
			}
			w.advance(all[at : at+1])
		}
	}
}
