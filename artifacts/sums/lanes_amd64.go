package sums

import "golang.org/x/sys/cpu"

// hasSHA is the bit of features that says that there are SHA instructions.
const hasSHA = 1 << 29

// kernels are those that this processor can run, the fastest first.
var kernels = func() (all []kernel) {
	if cpu.X86.HasSSSE3 && cpu.X86.HasSSE41 && features()&hasSHA != 0 {
		all = append(all, kernel{lanes: 2, least: 2, blocks: two})
	}
	if cpu.X86.HasAVX2 && cpu.X86.HasAVX512F && cpu.X86.HasAVX512VL {
		all = append(all, kernel{lanes: 8, least: 2, blocks: func(l []lane, n int) { eight(l, n, true) }})
	}
	if cpu.X86.HasAVX2 {
		all = append(all, kernel{lanes: 8, least: 3, blocks: func(l []lane, n int) { eight(l, n, false) }})
	}
	return all
}()

func two(l []lane, n int) { blocksOfTwo(&l[0].state, &l[1].state, &l[0].rest[0], &l[1].rest[0], n) }

func eight(l []lane, n int, avx512 bool) {
	var states [8][8]uint32
	var data [8]*byte
	for i := range data {
		from := &l[min(i, len(l)-1)] // a lane that is not needed does what the last one does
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

// blocksOfTwo takes n blocks of a into the state s, and as many of b into t.
//
//go:noescape
func blocksOfTwo(s, t *[8]uint32, a, b *byte, n int)

// blocksOfEight takes n blocks, one at least, of each data into its state: states are by word, then by lane.
//
//go:noescape
func blocksOfEight(states *[8][8]uint32, data *[8]*byte, n int)

// blocksOfEight512 does the same with AVX-512.
//
//go:noescape
func blocksOfEight512(states *[8][8]uint32, data *[8]*byte, n int)

// features is EBX of CPUID leaf 7, or zero if there is none.
func features() uint32
