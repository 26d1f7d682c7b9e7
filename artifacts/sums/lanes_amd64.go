package sums

import "golang.org/x/sys/cpu"

// hasSHA is the bit in the result of features that indicates the SHA extensions.
const hasSHA = 1 << 29

// kernels lists the implementations that this processor supports, fastest first.
var kernels = func() (all []kernel) {
	if cpu.X86.HasSSSE3 && cpu.X86.HasSSE41 && features()&hasSHA != 0 {
		all = append(all, kernel{lanes: 2, minLanes: 2, blocks: two})
	}
	if cpu.X86.HasAVX2 && cpu.X86.HasAVX512F && cpu.X86.HasAVX512VL {
		all = append(all, kernel{lanes: 8, minLanes: 2, blocks: func(l []lane, n int) { eight(l, n, true) }})
	}
	if cpu.X86.HasAVX2 {
		all = append(all, kernel{lanes: 8, minLanes: 3, blocks: func(l []lane, n int) { eight(l, n, false) }})
	}
	return all
}()

func two(l []lane, n int) { blocksOfTwo(&l[0].state, &l[1].state, &l[0].rest[0], &l[1].rest[0], n) }

func eight(l []lane, n int, avx512 bool) {
	var states [8][8]uint32
	var data [8]*byte
	for i := range data {
		from := &l[min(i, len(l)-1)] // unused lanes duplicate the last lane
		data[i] = &from.rest[0]
		for word, v := range from.state {
			states[word][i] = v
		}
	}
	if avx512 {
		blocksOfEight512(&states, &data, n)
	} else {
		blocksOfEight(&states, &data, n)
	}
	for i := range l {
		for word := range states {
			l[i].state[word] = states[word][i]
		}
	}
}

// blocksOfTwo hashes n blocks of a into the state s, and n blocks of b into the state t.
//
//go:noescape
func blocksOfTwo(s, t *[8]uint32, a, b *byte, n int)

// blocksOfEight hashes n blocks of each of the eight inputs into its state. n must be at least 1.
// states is indexed by word, then by lane.
//
//go:noescape
func blocksOfEight(states *[8][8]uint32, data *[8]*byte, n int)

// blocksOfEight512 is like blocksOfEight, but uses AVX-512.
//
//go:noescape
func blocksOfEight512(states *[8][8]uint32, data *[8]*byte, n int)

// features returns EBX of CPUID leaf 7, or zero if the processor lacks that leaf.
func features() uint32
