// Eight SHA-256 at a time, for processors without SHA instructions: FIPS 180-4 §6.2.2 as it stands, with a
// register of eight lanes for each word. Whoever includes this defines two steps with the instructions it has:
// MAKE(i) makes word i of the schedule from the sixteen before it, in the place of the oldest, and
// ROUND(i, a, b, c, d, e, f, g, h) leaves the new a in h and the new e in d.
//
// Y0-Y7 are the working variables, Y8 the newest word of the schedule, Y9-Y15 scratch. The
// last sixteen words of the schedule lie at SP. The lanes' data is at AX BX DX SI R8-R11, plus
// R12; R13 points to the constants of the next sixteen rounds.

#define W(i) (32*((i)&15))(SP)

// READ takes word i of the first sixteen.
#define READ(i) VMOVDQU W(i), Y8

// SIXTEEN is so many rounds; WORD is READ or MAKE.
#define SIXTEEN(WORD) \
	WORD(0);  ROUND(0, Y0, Y1, Y2, Y3, Y4, Y5, Y6, Y7)  \
	WORD(1);  ROUND(1, Y7, Y0, Y1, Y2, Y3, Y4, Y5, Y6)  \
	WORD(2);  ROUND(2, Y6, Y7, Y0, Y1, Y2, Y3, Y4, Y5)  \
	WORD(3);  ROUND(3, Y5, Y6, Y7, Y0, Y1, Y2, Y3, Y4)  \
	WORD(4);  ROUND(4, Y4, Y5, Y6, Y7, Y0, Y1, Y2, Y3)  \
	WORD(5);  ROUND(5, Y3, Y4, Y5, Y6, Y7, Y0, Y1, Y2)  \
	WORD(6);  ROUND(6, Y2, Y3, Y4, Y5, Y6, Y7, Y0, Y1)  \
	WORD(7);  ROUND(7, Y1, Y2, Y3, Y4, Y5, Y6, Y7, Y0)  \
	WORD(8);  ROUND(8, Y0, Y1, Y2, Y3, Y4, Y5, Y6, Y7)  \
	WORD(9);  ROUND(9, Y7, Y0, Y1, Y2, Y3, Y4, Y5, Y6)  \
	WORD(10); ROUND(10, Y6, Y7, Y0, Y1, Y2, Y3, Y4, Y5) \
	WORD(11); ROUND(11, Y5, Y6, Y7, Y0, Y1, Y2, Y3, Y4) \
	WORD(12); ROUND(12, Y4, Y5, Y6, Y7, Y0, Y1, Y2, Y3) \
	WORD(13); ROUND(13, Y3, Y4, Y5, Y6, Y7, Y0, Y1, Y2) \
	WORD(14); ROUND(14, Y2, Y3, Y4, Y5, Y6, Y7, Y0, Y1) \
	WORD(15); ROUND(15, Y1, Y2, Y3, Y4, Y5, Y6, Y7, Y0) \
	ADDQ $64, R13

// HALVES takes words i to i+3 of two lanes.
#define HALVES(i, low, high, x, y) \
	VMOVDQU     (4*i)(low)(R12*1), x \
	VINSERTI128 $1, (4*i)(high)(R12*1), y, y

// PUT makes a word big-endian, and word i of the schedule.
#define PUT(y, i) \
	VPSHUFB swap<>(SB), y, y \
	VMOVDQU y, W(i)

// LOAD takes words i to i+3 of all lanes, and sorts them by word.
#define LOAD(i) \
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
	PUT(Y8, i)                   \
	PUT(Y9, i+1)                 \
	PUT(Y10, i+2)                \
	PUT(Y11, i+3)

// EACH does something for each word of the state.
#define EACH(DO) DO(0, Y0); DO(1, Y1); DO(2, Y2); DO(3, Y3); DO(4, Y4); DO(5, Y5); DO(6, Y6); DO(7, Y7)
#define ENTER(i, y) VMOVDQU (32*i)(DI), y
#define ADD(i, y) VPADDD (32*i)(DI), y, y; VMOVDQU y, (32*i)(DI)

// BLOCKS is the body of a function like blocksOfEight, with a frame of 512 bytes.
#define BLOCKS \
	MOVQ data+8(FP), DI   \
	MOVQ 0(DI), AX        \
	MOVQ 8(DI), BX        \
	MOVQ 16(DI), DX       \
	MOVQ 24(DI), SI       \
	MOVQ 32(DI), R8       \
	MOVQ 40(DI), R9       \
	MOVQ 48(DI), R10      \
	MOVQ 56(DI), R11      \
	MOVQ states+0(FP), DI \
	XORL R12, R12         \
	EACH(ENTER)           \
block:                    \
	LOAD(0)               \
	LOAD(4)               \
	LOAD(8)               \
	LOAD(12)              \
	LEAQ ·k(SB), R13      \
	SIXTEEN(READ)         \
	MOVL $3, CX           \
rounds:                   \
	SIXTEEN(MAKE)         \
	DECL CX               \
	JNE  rounds           \
	EACH(ADD)             \
	ADDQ $64, R12         \
	DECQ n+16(FP)         \
	JNE  block            \
	VZEROUPPER            \
	RET

// swap makes words big-endian.
DATA swap<>+0(SB)/8, $0x0405060700010203
DATA swap<>+8(SB)/8, $0x0c0d0e0f08090a0b
DATA swap<>+16(SB)/8, $0x0405060700010203
DATA swap<>+24(SB)/8, $0x0c0d0e0f08090a0b
GLOBL swap<>(SB), RODATA|NOPTR, $32
