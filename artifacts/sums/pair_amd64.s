#include "textflag.h"

// Two interleaved SHA-256 computations with the SHA extensions. A single computation stalls the
// processor, because each pair of rounds depends on the previous pair. The rounds are those of
// FIPS 180-4 §6.2.2, ordered as in Intel's "New Instructions Supporting the Secure Hash Algorithm"
// (2013). Each step is done for lane A and then for lane B.
//
// Lane A: state X1 X2, message X3-X6, data SI. Lane B: state X7 X8, message X9-X12,
// data BX. Both: X0 message + constant, X13 scratch, X14 byte order, AX constants.

// LOAD loads 16 bytes of the message.
#define LOAD(off, data, m) \
	MOVOU  off(data), m \
	PSHUFB X14, m

// ROUNDS does rounds 4i to 4i+3 with message words m.
#define ROUNDS(i, m, s, t) \
	MOVO        m, X0          \
	PADDD       (16*i)(AX), X0 \
	SHA256RNDS2 X0, s, t       \
	PSHUFD      $0x0e, X0, X0  \
	SHA256RNDS2 X0, t, s

// NEXT completes the message words in next from the two preceding registers. SHA256MSG1 must
// already have been applied to next.
#define NEXT(before, last, next) \
	MOVO       last, X13       \
	PALIGNR    $4, before, X13 \
	PADDD      X13, next       \
	SHA256MSG2 last, next

// STEP runs four rounds of both lanes and advances their message schedules. The arguments list each
// lane's message registers, oldest first.
#define STEP(i, a0, a1, a2, a3, b0, b1, b2, b3) \
	ROUNDS(i, a3, X1, X2) \
	NEXT(a2, a3, a0)      \
	SHA256MSG1 a3, a2     \
	ROUNDS(i, b3, X7, X8) \
	NEXT(b2, b3, b0)      \
	SHA256MSG1 b3, b2

// ENTER loads a state from p in the word order that the SHA instructions expect. LEAVE is its
// inverse.
#define ENTER(p, s, t) \
	MOVOU   (p), s       \
	MOVOU   16(p), t     \
	PSHUFD  $0xb1, s, s  \
	PSHUFD  $0x1b, t, t  \
	MOVO    s, X13       \
	PALIGNR $8, t, s     \
	PBLENDW $0xf0, X13, t

#define LEAVE(p, s, t) \
	PSHUFD  $0x1b, s, s  \
	PSHUFD  $0xb1, t, t  \
	MOVO    s, X13       \
	PBLENDW $0xf0, t, s  \
	PALIGNR $8, X13, t   \
	MOVOU   s, (p)       \
	MOVOU   t, 16(p)

// func blocksOfTwo(s, t *[8]uint32, a, b *byte, n int)
TEXT ·blocksOfTwo(SB), NOSPLIT, $64-40
	MOVQ  s+0(FP), DI
	MOVQ  t+8(FP), R8
	MOVQ  a+16(FP), SI
	MOVQ  b+24(FP), BX
	MOVQ  n+32(FP), CX
	TESTQ CX, CX
	JLE   done
	MOVOU swap<>(SB), X14
	LEAQ  ·k(SB), AX
	ENTER(DI, X1, X2)
	ENTER(R8, X7, X8)

loop:
	MOVOU X1, 0(SP)
	MOVOU X2, 16(SP)
	MOVOU X7, 32(SP)
	MOVOU X8, 48(SP)

	LOAD(0, SI, X3)
	LOAD(0, BX, X9)
	ROUNDS(0, X3, X1, X2)
	ROUNDS(0, X9, X7, X8)
	LOAD(16, SI, X4)
	LOAD(16, BX, X10)
	ROUNDS(1, X4, X1, X2)
	SHA256MSG1 X4, X3
	ROUNDS(1, X10, X7, X8)
	SHA256MSG1 X10, X9
	LOAD(32, SI, X5)
	LOAD(32, BX, X11)
	ROUNDS(2, X5, X1, X2)
	SHA256MSG1 X5, X4
	ROUNDS(2, X11, X7, X8)
	SHA256MSG1 X11, X10
	LOAD(48, SI, X6)
	LOAD(48, BX, X12)
	STEP(3, X3, X4, X5, X6, X9, X10, X11, X12)
	STEP(4, X4, X5, X6, X3, X10, X11, X12, X9)
	STEP(5, X5, X6, X3, X4, X11, X12, X9, X10)
	STEP(6, X6, X3, X4, X5, X12, X9, X10, X11)
	STEP(7, X3, X4, X5, X6, X9, X10, X11, X12)
	STEP(8, X4, X5, X6, X3, X10, X11, X12, X9)
	STEP(9, X5, X6, X3, X4, X11, X12, X9, X10)
	STEP(10, X6, X3, X4, X5, X12, X9, X10, X11)
	STEP(11, X3, X4, X5, X6, X9, X10, X11, X12)
	STEP(12, X4, X5, X6, X3, X10, X11, X12, X9)
	ROUNDS(13, X4, X1, X2)
	NEXT(X3, X4, X5)
	ROUNDS(13, X10, X7, X8)
	NEXT(X9, X10, X11)
	ROUNDS(14, X5, X1, X2)
	NEXT(X4, X5, X6)
	ROUNDS(14, X11, X7, X8)
	NEXT(X10, X11, X12)
	ROUNDS(15, X6, X1, X2)
	ROUNDS(15, X12, X7, X8)

	MOVOU 0(SP), X13
	PADDD X13, X1
	MOVOU 16(SP), X13
	PADDD X13, X2
	MOVOU 32(SP), X13
	PADDD X13, X7
	MOVOU 48(SP), X13
	PADDD X13, X8
	ADDQ  $64, SI
	ADDQ  $64, BX
	SUBQ  $1, CX
	JNE   loop

	LEAVE(DI, X1, X2)
	LEAVE(R8, X7, X8)

done:
	RET

// func features() uint32
TEXT ·features(SB), NOSPLIT, $0-4
	XORL AX, AX
	CPUID
	CMPL AX, $7
	JLT  none
	MOVL $7, AX
	XORL CX, CX
	CPUID
	MOVL BX, ret+0(FP)
	RET

none:
	MOVL $0, ret+0(FP)
	RET

// swap is the shuffle mask that reverses the byte order of each word.
DATA swap<>+0(SB)/8, $0x0405060700010203
DATA swap<>+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL swap<>(SB), RODATA|NOPTR, $16
