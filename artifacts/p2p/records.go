package p2p

import "encoding/binary"

// recordHeaderBytes is the size of a TLS record header. Its last two bytes hold the length of the
// record's body (RFC 8446 §5.1).
const recordHeaderBytes = 5

// recordOverhead is the minimum that TLS 1.3 adds to a record's plaintext: the content type and the
// authentication tag.
const recordOverhead = 1 + 16

// maxRecordBytes is the maximum plaintext size of a TLS record.
const maxRecordBytes = 16 << 10

// A recordTracker follows the TLS record boundaries in a byte stream to determine how much of the
// current record is missing. A record cannot be decrypted until it is complete.
type recordTracker struct {
	head [recordHeaderBytes]byte
	got  int // bytes received of head; reset to zero when head is complete
	rest int // bytes missing from the record's body, once head is complete
}

// advance processes the next bytes of the stream.
func (w *recordTracker) advance(b []byte) {
	for len(b) > 0 {
		if w.rest > 0 {
			n := min(w.rest, len(b))
			w.rest -= n
			b = b[n:]
			continue
		}
		n := copy(w.head[w.got:], b)
		w.got += n
		b = b[n:]
		if w.got == recordHeaderBytes {
			w.got, w.rest = 0, int(binary.BigEndian.Uint16(w.head[3:]))
		}
	}
}

// bytesNeeded returns the minimum number of encrypted bytes that must still arrive before two
// conditions hold: the current record is complete, and the requested amount of plaintext can be
// decrypted. plain is that amount in bytes, counted from the start of the current record.
func (w *recordTracker) bytesNeeded(plain int) int {
	if w.rest > 0 {
		plain -= max(0, int(binary.BigEndian.Uint16(w.head[3:]))-recordOverhead)
	}
	if plain <= 0 {
		return w.rest
	}
	records := (plain + maxRecordBytes - 1) / maxRecordBytes
	return w.rest + plain + records*(recordHeaderBytes+recordOverhead) - w.got
}
