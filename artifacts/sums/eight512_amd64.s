#include "textflag.h"
#include "eight_amd64.h"

// The eight-lane steps for AVX-512, which has single instructions for rotation and for any logic
// function of three inputs. Registers stay 256 bits wide, because more than eight chunks are rarely
// available at once.

// The message schedule stays in the sixteen additional registers.
#define W0 Y16
#define W1 Y17
#define W2 Y18
#define W3 Y19
#define W4 Y20
#define W5 Y21
#define W6 Y22
#define W7 Y23
#define W8 Y24
#define W9 Y25
#define W10 Y26
#define W11 Y27
#define W12 Y28
#define W13 Y29
#define W14 Y30
#define W15 Y31

#define PUT(y, w) VPSHUFB swap<>(SB), y, w

// Truth tables for VPTERNLOGD. Ch and Maj are defined in FIPS 180-4 §4.1.2.
#define XOR $0x96
#define CH  $0xca
#define MAJ $0xe8

// BIG sets sum to Σ(x).
#define BIG(n1, n2, n3, x, sum) \
	VPRORD     $(n1), x, sum \
	VPRORD     $(n2), x, Y14 \
	VPRORD     $(n3), x, Y15 \
	VPTERNLOGD XOR, Y15, Y14, sum

// SMALL adds σ(x) to sum.
#define SMALL(n1, n2, shift, x, sum) \
	VPSRLD     $(shift), x, Y8   \
	VPRORD     $(n1), x, Y12     \
	VPRORD     $(n2), x, Y13     \
	VPTERNLOGD XOR, Y13, Y12, Y8 \
	VPADDD     Y8, sum, sum

#define MAKE(w16, w15, w7, w2) \
	VPADDD w7, w16, w16       \
	SMALL(7, 18, 3, w15, w16) \
	SMALL(17, 19, 10, w2, w16)

#define ROUND(i, w, a, b, c, d, e, f, g, h) \
	VPADDD.BCST (4*i)(R13), h, h \
	VPADDD      w, h, h          \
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
TEXT ·blocksOfEight512(SB), NOSPLIT, $0-24
	BLOCKS
