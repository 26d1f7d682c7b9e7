// Eight parallel SHA-256 computations, for processors without the SHA extensions. The code follows
// FIPS 180-4 §6.2.2, with one eight-lane register for each word.
//
// The including file defines W0 to W15, the locations of the last sixteen words of the message
// schedule, and three macros for its instruction set:
//   - PUT(y, w) stores y in w, converted from big-endian.
//   - MAKE(w16, w15, w7, w2) computes the next schedule word from the words 16, 15, 7 and 2
//     positions before it, and overwrites w16.
//   - ROUND(i, w, a, b, c, d, e, f, g, h) leaves the new a in h and the new e in d.
//
// Y0-Y7 are the working variables, and Y8-Y15 are scratch. AX, BX, DX, SI and R8-R11 point to the
// data of the lanes, and R12 is the offset into it. R13 points to the next sixteen round constants.

// SIXTEEN runs sixteen rounds.
#define SIXTEEN \
	ROUND(0, W0, Y0, Y1, Y2, Y3, Y4, Y5, Y6, Y7)   \
	ROUND(1, W1, Y7, Y0, Y1, Y2, Y3, Y4, Y5, Y6)   \
	ROUND(2, W2, Y6, Y7, Y0, Y1, Y2, Y3, Y4, Y5)   \
	ROUND(3, W3, Y5, Y6, Y7, Y0, Y1, Y2, Y3, Y4)   \
	ROUND(4, W4, Y4, Y5, Y6, Y7, Y0, Y1, Y2, Y3)   \
	ROUND(5, W5, Y3, Y4, Y5, Y6, Y7, Y0, Y1, Y2)   \
	ROUND(6, W6, Y2, Y3, Y4, Y5, Y6, Y7, Y0, Y1)   \
	ROUND(7, W7, Y1, Y2, Y3, Y4, Y5, Y6, Y7, Y0)   \
	ROUND(8, W8, Y0, Y1, Y2, Y3, Y4, Y5, Y6, Y7)   \
	ROUND(9, W9, Y7, Y0, Y1, Y2, Y3, Y4, Y5, Y6)   \
	ROUND(10, W10, Y6, Y7, Y0, Y1, Y2, Y3, Y4, Y5) \
	ROUND(11, W11, Y5, Y6, Y7, Y0, Y1, Y2, Y3, Y4) \
	ROUND(12, W12, Y4, Y5, Y6, Y7, Y0, Y1, Y2, Y3) \
	ROUND(13, W13, Y3, Y4, Y5, Y6, Y7, Y0, Y1, Y2) \
	ROUND(14, W14, Y2, Y3, Y4, Y5, Y6, Y7, Y0, Y1) \
	ROUND(15, W15, Y1, Y2, Y3, Y4, Y5, Y6, Y7, Y0)

// SCHEDULE computes the next sixteen words of the message schedule. Separating it from the rounds
// avoids duplicated code, so the loop fits the micro-op cache better.
#define SCHEDULE \
	MAKE(W0, W1, W9, W14)   \
	MAKE(W1, W2, W10, W15)  \
	MAKE(W2, W3, W11, W0)   \
	MAKE(W3, W4, W12, W1)   \
	MAKE(W4, W5, W13, W2)   \
	MAKE(W5, W6, W14, W3)   \
	MAKE(W6, W7, W15, W4)   \
	MAKE(W7, W8, W0, W5)    \
	MAKE(W8, W9, W1, W6)    \
	MAKE(W9, W10, W2, W7)   \
	MAKE(W10, W11, W3, W8)  \
	MAKE(W11, W12, W4, W9)  \
	MAKE(W12, W13, W5, W10) \
	MAKE(W13, W14, W6, W11) \
	MAKE(W14, W15, W7, W12) \
	MAKE(W15, W0, W8, W13)

// HALVES loads words i to i+3 of two lanes.
#define HALVES(i, low, high, x, y) \
	VMOVDQU     (4*i)(low)(R12*1), x \
	VINSERTI128 $1, (4*i)(high)(R12*1), y, y

// LOAD loads words i to i+3 of all lanes and transposes them to one register per word.
#define LOAD(i, w0, w1, w2, w3) \
	HALVES(i, AX, R8, X8, Y8)    \
	HALVES(i, BX, R9, X9, Y9)    \
	HALVES(i, DX, R10, X10, Y10) \
	HALVES(i, SI, R11, X11, Y11) \
	VPUNPCKLDQ  Y9, Y8, Y12      \
	VPUNPCKHDQ  Y9, Y8, Y13      \
	VPUNPCKLDQ  Y11, Y10, Y14    \
	VPUNPCKHDQ  Y11, Y10, Y15    \
	VPUNPCKLQDQ Y14, Y12, Y8     \
	VPUNPCKHQDQ Y14, Y12, Y9     \
	VPUNPCKLQDQ Y15, Y13, Y10    \
	VPUNPCKHQDQ Y15, Y13, Y11    \
	PUT(Y8, w0)                  \
	PUT(Y9, w1)                  \
	PUT(Y10, w2)                 \
	PUT(Y11, w3)

// EACH applies a macro to each word of the state.
#define EACH(DO) DO(0, Y0); DO(1, Y1); DO(2, Y2); DO(3, Y3); DO(4, Y4); DO(5, Y5); DO(6, Y6); DO(7, Y7)
#define ENTER(i, y) VMOVDQU (32*i)(DI), y
#define ADD(i, y) VPADDD (32*i)(DI), y, y; VMOVDQU y, (32*i)(DI)

// BLOCKS is the body of a function like blocksOfEight.
#define BLOCKS \
	MOVQ data+8(FP), DI          \
	MOVQ 0(DI), AX               \
	MOVQ 8(DI), BX               \
	MOVQ 16(DI), DX              \
	MOVQ 24(DI), SI              \
	MOVQ 32(DI), R8              \
	MOVQ 40(DI), R9              \
	MOVQ 48(DI), R10             \
	MOVQ 56(DI), R11             \
	MOVQ states+0(FP), DI        \
	XORL R12, R12                \
	EACH(ENTER)                  \
block:                           \
	LOAD(0, W0, W1, W2, W3)      \
	LOAD(4, W4, W5, W6, W7)      \
	LOAD(8, W8, W9, W10, W11)    \
	LOAD(12, W12, W13, W14, W15) \
	LEAQ ·k(SB), R13             \
	MOVL $4, CX                  \
rounds:                          \
	SIXTEEN                      \
	DECL CX                      \
	JEQ  last                    \
	ADDQ $64, R13                \
	SCHEDULE                     \
	JMP  rounds                  \
last:                            \
	EACH(ADD)                    \
	ADDQ $64, R12                \
	DECQ n+16(FP)                \
	JNE  block                   \
	VZEROUPPER                   \
	RET

// swap is the shuffle mask that reverses the byte order of each word.
DATA swap<>+0(SB)/8, $0x0405060700010203
DATA swap<>+8(SB)/8, $0x0c0d0e0f08090a0b
DATA swap<>+16(SB)/8, $0x0405060700010203
DATA swap<>+24(SB)/8, $0x0c0d0e0f08090a0b
GLOBL swap<>(SB), RODATA|NOPTR, $32
