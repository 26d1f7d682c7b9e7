package delta

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	// minMatchBytes is the shortest match worth considering. Shorter matches occur everywhere in
	// machine code.
	minMatchBytes = 16
	// stride is the distance between indexed positions of the old image. A match may be found up to
	// three bytes late, and is then extended back to its start.
	stride = 4
	// maxTries bounds the candidates tried for one position. A run of zeros would have millions.
	maxTries = 24
	// goodMatchBytes is the match length at the expected position that ends the search.
	goodMatchBytes = 64
	// minGain is the number of additional matching bytes that a new alignment needs in order to
	// replace the current one, as in bsdiff.
	minGain = 8
)

// A matcher finds the bytes of a new image in an old one. It uses the algorithm of bsdiff 4
// (Percival, "Naive differences of executable code", 2003), in which a match may contain mismatches
// in fewer than half of its bytes. Instead of a suffix array, it uses hash chains over
// minMatchBytes bytes. They need a quarter of the memory and find all matches that are long enough
// to matter.
type matcher struct {
	old  []byte
	head []int32 // by hash: 1 + the first position in old, in strides, or 0
	prev []int32 // by position in strides: 1 + the next position with its hash, or 0
	bits uint    // width of a hash
}

// reuseFor returns a matcher for the given old data. The new matcher reuses the memory of m, so m
// is invalid afterwards.
func (m matcher) reuseFor(old []byte) *matcher {
	m.old, m.bits = old, uint(max(10, bits.Len(uint(len(old)/stride))))
	m.head = slices.Grow(m.head[:0], 1<<m.bits)[:1<<m.bits]
	clear(m.head)
	places := len(old)/stride + 1
	m.prev = slices.Grow(m.prev[:0], places)[:places]
	for i := (len(old) - minMatchBytes) / stride; i >= 0 && len(old) >= minMatchBytes; i-- {
		h := m.hash(old[i*stride:])
		m.prev[i], m.head[h] = m.head[h], int32(i+1)
	}
	return &m
}

func (m *matcher) hash(b []byte) uint64 {
	x := binary.LittleEndian.Uint64(b)*0x9E3779B185EBCA87 ^ binary.LittleEndian.Uint64(b[8:])*0xC2B2AE3D27D4EB4F
	return (x ^ x>>29) * 0x9E3779B185EBCA87 >> (64 - m.bits)
}

// commonPrefix returns the length of the common prefix of a and b.
func commonPrefix(a, b []byte) int {
	n, i := min(len(a), len(b)), 0
	for ; i+8 <= n; i += 8 {
		if d := binary.LittleEndian.Uint64(a[i:]) ^ binary.LittleEndian.Uint64(b[i:]); d != 0 {
			return i + bits.TrailingZeros64(d)/8
		}
	}
	for i < n && a[i] == b[i] {
		i++
	}
	return i
}

// find returns the position and length of the longest match for a prefix of s in the old data. It
// first tries the expected position, given as near, and then the hash chain. If there is no match,
// the length is 0.
func (m *matcher) find(s []byte, near int) (pos, n int) {
	if near >= 0 && near < len(m.old) {
		if pos, n = near, commonPrefix(m.old[near:], s); n >= goodMatchBytes {
			return pos, n
		}
	}
	if len(s) < minMatchBytes {
		return pos, n
	}
	c := m.head[m.hash(s)]
	for t := 0; c != 0 && t < maxTries; t++ {
		p := int(c-1) * stride
		if n < len(s) && p+n < len(m.old) && m.old[p+n] == s[n] {
			if l := commonPrefix(m.old[p:], s); l > n && l >= minMatchBytes {
				pos, n = p, l
			}
		}
		c = m.prev[c-1]
	}
	return pos, n
}

// diff returns the operations that produce the new data, given as fresh, from the old data. The
// parameter at is the position in the old data where the first match is expected.
func (m *matcher) diff(fresh []byte, at int) []op {
	var out []op
	var pos, n int         // the candidate match
	scan, last := 0, 0     // positions in fresh: the scan, and the end of the emitted ops
	lastPos, off := at, at // current alignment: old position of last, and old minus fresh position
	same := func(i int) bool { p := i + off; return p >= 0 && p < len(m.old) && m.old[p] == fresh[i] }
	for scan < len(fresh) {
		score := 0 // bytes of the candidate that the current alignment also matches
		scan += n
		for counted := scan; scan < len(fresh); scan++ {
			pos, n = m.find(fresh[scan:], scan+off)
			for ; counted < scan+n; counted++ {
				if same(counted) {
					score++
				}
			}
			if (n == score && n != 0) || n > score+minGain {
				break
			}
			if same(scan) {
				score--
			}
		}
		if n == score && scan < len(fresh) {
			continue // the current alignment still holds
		}
		ahead, back := m.forward(fresh[last:scan], lastPos), 0
		if scan < len(fresh) {
			back = m.backward(fresh[last:scan], pos)
		}
		if over := ahead + back - (scan - last); over > 0 {
			keep := m.splitOverlap(fresh[last+ahead-over:last+ahead], lastPos+ahead-over, pos-back)
			ahead, back = ahead-over+keep, back-keep
		}
		if end := scan - back; end > last {
			out = append(out, op{pos: lastPos, add: ahead, insert: end - last - ahead})
		}
		last, lastPos, off = scan-back, pos-back, pos-scan
	}
	return out
}

// forward compares the new data, given as fresh, with the old data starting at pos. It returns the
// length of the prefix that maximises the number of matching bytes minus the number of differing
// bytes.
func (m *matcher) forward(fresh []byte, pos int) int {
	right, best, n := 0, 0, 0
	for i := 0; i < len(fresh) && pos+i < len(m.old); {
		if m.old[pos+i] == fresh[i] {
			right++
		}
		if i++; right*2-i > best*2-n {
			best, n = right, i
		}
	}
	return n
}

// backward is like forward, but compares in the opposite direction. It starts at the end of the new
// data and just before pos in the old data.
func (m *matcher) backward(fresh []byte, pos int) int {
	right, best, n := 0, 0, 0
	for i := 1; i <= len(fresh) && i <= pos; i++ {
		if m.old[pos-i] == fresh[len(fresh)-i] {
			right++
		}
		if right*2-i > best*2-n {
			best, n = right, i
		}
	}
	return n
}

// splitOverlap divides the bytes that two adjacent matches both cover. The slice named both holds
// those bytes. The parameters first and second are the positions of those bytes in the old data,
// according to the first and the second match. splitOverlap returns how many leading bytes to
// assign to the first match.
func (m *matcher) splitOverlap(both []byte, first, second int) int {
	lead, best, keep := 0, 0, 0
	for i, b := range both {
		if m.old[first+i] == b {
			lead++
		}
		if m.old[second+i] == b {
			lead--
		}
		if lead > best {
			best, keep = lead, i+1
		}
	}
	return keep
}
