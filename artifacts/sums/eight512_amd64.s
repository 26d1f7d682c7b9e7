#include "textflag.h"
#include "eight_amd64.h"

// The steps of eight lanes with AVX-512, which rotates, and joins three words in any way, in one instruction.
// Registers stay 256 bits wide: more than eight chunks are seldom at hand.

// Tables of truth for VPTERNLOGD; Ch and Maj are those of §4.1.2.
#define XOR $0x96
#define CH  $0xca
#define MAJ $0xe8

// BIG is Σ of x, in sum.
#define BIG(n1, n2, n3, x, sum) \
	VPRORD     $(n1), x, sum \
	VPRORD     $(n2), x, Y14 \
	VPRORD     $(n3), x, Y15 \
	VPTERNLOGD XOR, Y15, Y14, sum

// SMALL is σ of word i of the schedule, in sum.
#define SMALL(n1, n2, shift, i, sum) \
	VMOVDQU    W(i), Y13          \
	VPSRLD     $(shift), Y13, sum \
	VPRORD     $(n1), Y13, Y14    \
	VPRORD     $(n2), Y13, Y15    \
	VPTERNLOGD XOR, Y15, Y14, sum

#define MAKE(i) \
	SMALL(7, 18, 3, i+1, Y8)    \
	SMALL(17, 19, 10, i+14, Y9) \
	VPADDD  W(i), Y8, Y8        \
	VPADDD  W(i+9), Y9, Y9      \
	VPADDD  Y9, Y8, Y8          \
	VMOVDQU Y8, W(i)

#define ROUND(i, a, b, c, d, e, f, g, h) \
	VPADDD.BCST (4*i)(R13), h, h \
	VPADDD      Y8, h, h         \
	VMOVDQA     e, Y10           \
	VPTERNLOGD  CH, g, f, Y10    \
	VPADDD      Y10, h, h        \
	BIG(6, 11, 25, e, Y11)       \
	VPADDD      Y11, h, h        \
	VPADDD      h, d, d          \
	VMOVDQA     a, Y10           \
	VPTERNLOGD  MAJ, c, b, Y10   \
	VPADDD      Y10, h, h        \
	BIG(2, 13, 22, a, Y11)       \
	VPADDD      Y11, h, h

// func blocksOfEight512(states *[8][8]uint32, data *[8]*byte, n int)
TEXT ·blocksOfEight512(SB), 0, $512-24
	BLOCKS
