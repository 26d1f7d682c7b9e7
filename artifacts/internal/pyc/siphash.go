package pyc

import (
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
)

// sipState is the state of SipHash (Aumasson and Bernstein, 2012). The libraries for Go offer only
// SipHash-2-4.
type sipState [4]uint64

// sipHash returns SipHash-c-d of r, where c and d are the numbers of rounds. The second half of the
// key is zero, as in CPython.
func sipHash(key uint64, c, d int, r io.Reader) (uint64, error) {
	v := sipState{key ^ 0x736f6d6570736575, 0x646f72616e646f6d, key ^ 0x6c7967656e657261, 0x7465646279746573}
	buf, length := make([]byte, 16<<10), 0
	for {
		n, err := io.ReadFull(r, buf)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, err
		}
		length += n
		rest := buf[:n]
		for ; len(rest) >= 8; rest = rest[8:] {
			v.absorb(binary.LittleEndian.Uint64(rest), c)
		}
		if err == nil {
			continue
		}
		last := [8]byte{7: byte(length)}
		copy(last[:], rest)
		v.absorb(binary.LittleEndian.Uint64(last[:]), c)
		v[2] ^= 0xff
		v.mix(d)
		return v[0] ^ v[1] ^ v[2] ^ v[3], nil
	}
}

func (v *sipState) absorb(word uint64, rounds int) {
	v[3] ^= word
	v.mix(rounds)
	v[0] ^= word
}

func (v *sipState) mix(rounds int) {
	a, b, c, d := v[0], v[1], v[2], v[3]
	for range rounds {
		a, c = a+b, c+d
		b, d = bits.RotateLeft64(b, 13)^a, bits.RotateLeft64(d, 16)^c
		a = bits.RotateLeft64(a, 32)
		a, c = a+d, c+b
		b, d = bits.RotateLeft64(b, 17)^c, bits.RotateLeft64(d, 21)^a
		c = bits.RotateLeft64(c, 32)
	}
	*v = sipState{a, b, c, d}
}
