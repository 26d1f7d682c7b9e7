#include "textflag.h"
#include "eight_amd64.h"

// The eight-lane steps for AVX2.

// The message schedule is kept on the stack.
#define W0 0(SP)
#define W1 32(SP)
#define W2 64(SP)
#define W3 96(SP)
#define W4 128(SP)
#define W5 160(SP)
#define W6 192(SP)
#define W7 224(SP)
#define W8 256(SP)
#define W9 288(SP)
#define W10 320(SP)
#define W11 352(SP)
#define W12 384(SP)
#define W13 416(SP)
#define W14 448(SP)
#define W15 480(SP)

#define PUT(y, w) \
	VPSHUFB swap<>(SB), y, y \
	VMOVDQU y, w

// XORROT XORs x, rotated right by n bits, into sum.
#define XORROT(n, x, sum) \
	VPSRLD $(n), x, Y14    \
	VPSLLD $(32-n), x, Y15 \
	VPXOR  Y14, sum, sum   \
	VPXOR  Y15, sum, sum

// BIG sets sum to Σ(x), as defined in FIPS 180-4 §4.1.2.
#define BIG(n1, n2, n3, x, sum) \
	VPSRLD $(n1), x, sum    \
	VPSLLD $(32-n1), x, Y15 \
	VPXOR  Y15, sum, sum    \
	XORROT(n2, x, sum)      \
	XORROT(n3, x, sum)

// SMALL sets sum to σ(w).
#define SMALL(n1, n2, shift, w, sum) \
	VMOVDQU w, Y13             \
	VPSRLD  $(shift), Y13, sum \
	XORROT(n1, Y13, sum)       \
	XORROT(n2, Y13, sum)

#define MAKE(w16, w15, w7, w2) \
	SMALL(7, 18, 3, w15, Y8)  \
	SMALL(17, 19, 10, w2, Y9) \
	VPADDD  w16, Y8, Y8       \
	VPADDD  w7, Y9, Y9        \
	VPADDD  Y9, Y8, Y8        \
	VMOVDQU Y8, w16

#define ROUND(i, w, a, b, c, d, e, f, g, h) \
	VPBROADCASTD (4*i)(R13), Y9 \
	VPADDD       w, h, h        \
	VPADDD       Y9, h, h       \
	VPXOR        f, g, Y10      \
	VPAND        e, Y10, Y10    \
	VPXOR        g, Y10, Y10    \
	VPADDD       Y10, h, h      \
	BIG(6, 11, 25, e, Y11)      \
	VPADDD       Y11, h, h      \
	VPADDD       h, d, d        \
	VPXOR        a, b, Y10      \
	VPXOR        b, c, Y12      \
	VPAND        Y12, Y10, Y10  \
	VPXOR        b, Y10, Y10    \
	VPADDD       Y10, h, h      \
	BIG(2, 13, 22, a, Y11)      \
	VPADDD       Y11, h, h

// func blocksOfEight(states *[8][8]uint32, data *[8]*byte, n int)
TEXT ·blocksOfEight(SB), 0, $512-24
	BLOCKS
