package delta

import (
	"encoding/binary"
	"math"
)

// A payload is the decompressed frame of a segment. It produces the output from the base, which is
// the concatenation of the segment's ranges:
//
//	lengths   of ops, gaps and values, each a uvarint
//	ops       triples of varints: add, insert (unsigned), seek (signed). Copy add
//	          bytes of the base, starting at the end of the last op plus seek. Then
//	          copy insert bytes of extra.
//	gaps      pairs of uvarints over the bytes copied from the base: the number of
//	          bytes to skip, then the number of bytes to change
//	values    the amount added, modulo 256, to each changed byte
//	extra     the inserted bytes
//
// A relinked program differs from its predecessor in its addresses, a few bytes in every hundred.
// Gaps and values are then shorter than a difference that is mostly zeros, and the four streams
// compress better separately.

// An op produces add bytes that resemble the base at pos, followed by insert new bytes.
type op struct{ pos, add, insert int }

// appendPayload appends to dst the payload that produces the new data, given as fresh, from the old
// data, given as base. The lengths of the operations in ops must add up to the length of the new
// data.
func appendPayload(dst []byte, ops []op, base, fresh []byte) []byte {
	var list, gaps, values, extra []byte
	at, gap := 0, 0
	for _, o := range ops {
		list = binary.AppendUvarint(list, uint64(o.add))
		list = binary.AppendUvarint(list, uint64(o.insert))
		list = binary.AppendVarint(list, int64(o.pos-at))
		old, now := base[o.pos:o.pos+o.add], fresh[:o.add]
		for i := 0; i < o.add; {
			same := commonPrefix(old[i:], now[i:])
			gap += same
			i += same
			from := i
			for ; i < o.add && old[i] != now[i]; i++ {
				values = append(values, now[i]-old[i])
			}
			if i > from {
				gaps = binary.AppendUvarint(gaps, uint64(gap))
				gaps = binary.AppendUvarint(gaps, uint64(i-from))
				gap = 0
			}
		}
		extra = append(extra, fresh[o.add:o.add+o.insert]...)
		at, fresh = o.pos+o.add, fresh[o.add+o.insert:]
	}
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	dst = binary.AppendUvarint(dst, uint64(len(gaps)))
	dst = binary.AppendUvarint(dst, uint64(len(values)))
	for _, s := range [][]byte{list, gaps, values, extra} {
		dst = append(dst, s...)
	}
	return dst
}

// varints reads varints from a byte slice.
type varints struct{ b []byte }

// next returns the next unsigned number, which must fit in an int32.
func (v *varints) next() (int, error) {
	u, n := binary.Uvarint(v.b)
	if n <= 0 || u > math.MaxInt32 {
		return 0, bad("a number is truncated or too large")
	}
	v.b = v.b[n:]
	return int(u), nil
}

// signed returns the next signed number.
func (v *varints) signed() (int, error) {
	i, n := binary.Varint(v.b)
	if n <= 0 || i > math.MaxInt32 || i < -math.MaxInt32 {
		return 0, bad("a number is truncated or too large")
	}
	v.b = v.b[n:]
	return int(i), nil
}

// take removes the first n bytes from b and returns them.
func take(b *[]byte, n int) ([]byte, error) {
	if n > len(*b) {
		return nil, bad("a stream is truncated")
	}
	head := (*b)[:n]
	*b = (*b)[n:]
	return head, nil
}

// changes decodes the gaps and values of a payload.
type changes struct {
	gaps   varints
	values []byte
	pass   int // bytes to skip before the next change
	change int // bytes to change
}

// apply applies the changes to b, the next bytes copied from the base.
func (c *changes) apply(b []byte) error {
	for len(b) > 0 {
		if c.change == 0 {
			if len(c.gaps.b) == 0 {
				return nil // the rest is unchanged
			}
			var err error
			if c.pass, err = c.gaps.next(); err != nil {
				return err
			}
			if c.change, err = c.gaps.next(); err != nil {
				return err
			}
			if c.change == 0 || c.change > len(c.values) {
				return bad("the patch changes %d bytes but contains %d", c.change, len(c.values))
			}
		}
		n := min(c.pass, len(b))
		c.pass, b = c.pass-n, b[n:]
		n = min(c.change, len(b))
		for i, v := range c.values[:n] {
			b[i] += v
		}
		c.change, c.values, b = c.change-n, c.values[n:], b[n:]
	}
	return nil
}

// applyPayload fills all of dst from base, as payload describes. It returns ErrBad if the payload
// is too short or has data left over.
func applyPayload(payload, base, dst []byte) error {
	head := varints{payload}
	var lengths [3]int
	for i := range lengths {
		var err error
		if lengths[i], err = head.next(); err != nil {
			return err
		}
	}
	rest := head.b
	var streams [3][]byte
	for i := range streams {
		var err error
		if streams[i], err = take(&rest, lengths[i]); err != nil {
			return err
		}
	}
	ops, c, extra := varints{streams[0]}, changes{gaps: varints{streams[1]}, values: streams[2]}, rest
	at := 0
	for len(ops.b) > 0 {
		o, err := readOp(&ops, at)
		if err != nil {
			return err
		}
		if o.add+o.insert == 0 || o.insert > len(dst)-o.add || o.pos < 0 || o.pos > len(base) || o.add > len(base)-o.pos {
			return bad("invalid instruction: copy %d bytes from offset %d of %d source bytes and insert %d bytes, with %d bytes left to produce", o.add, o.pos, len(base), o.insert, len(dst))
		}
		copy(dst, base[o.pos:o.pos+o.add])
		if err := c.apply(dst[:o.add]); err != nil {
			return err
		}
		fresh, err := take(&extra, o.insert)
		if err != nil {
			return err
		}
		copy(dst[o.add:], fresh)
		at, dst = o.pos+o.add, dst[o.add+o.insert:]
	}
	if len(dst)+len(extra)+len(c.gaps.b)+len(c.values) > 0 || c.change > 0 {
		return bad("%d output bytes are missing, or input is left over", len(dst))
	}
	return nil
}

// readOp reads one op. at is the position in the base where the previous op ended.
func readOp(v *varints, at int) (o op, err error) {
	if o.add, err = v.next(); err != nil {
		return o, err
	}
	if o.insert, err = v.next(); err != nil {
		return o, err
	}
	seek, err := v.signed()
	o.pos = at + seek
	return o, err
}
