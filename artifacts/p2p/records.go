package p2p

import "encoding/binary"

// recordHead is the length of a TLS record's head; its last two bytes are the length of
// the rest (RFC 8446 §5.1).
const recordHead = 5

// recordTail is what TLS 1.3 adds to what a record holds, at least: its type and the seal.
const recordTail = 1 + 16

// recordMost is what one record holds at most.
const recordMost = 16 << 10

// A recordWalk follows the TLS records in a stream of bytes, to know how much of the last
// one has not come yet: until it has, nobody can decrypt any of it.
type recordWalk struct {
	head [recordHead]byte
	got  int // bytes of head; all of them have never come
	rest int // bytes that the record lacks, once its head has come
}

// pass follows the next bytes.
func (w *recordWalk) pass(b []byte) {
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
		if w.got == recordHead {
			w.got, w.rest = 0, int(binary.BigEndian.Uint16(w.head[3:]))
		}
	}
}

// until is how many bytes must come at least for the record that has begun to be whole, and for it
// and those after it to hold so many when they are decrypted.
func (w *recordWalk) until(plain int) int {
	if w.rest > 0 {
		plain -= max(0, int(binary.BigEndian.Uint16(w.head[3:]))-recordTail)
	}
	if plain <= 0 {
		return w.rest
	}
	records := (plain + recordMost - 1) / recordMost
	return w.rest + plain + records*(recordHead+recordTail) - w.got
}
