package main

import (
	"os"
	_ "unsafe" // for go:linkname
)

// scryptParams mirrors the type in package encrypted. The tests encrypt and decrypt keys about a
// thousand times, and scrypt would take half of their run time. This test binary therefore uses
// cheap parameters. Programs that the tests build, and the tests of package trust, use the real
// ones.

type scryptParams struct{ N, R, P int }

//go:linkname sealedWith github.com/secure-systems-lab/go-securesystemslib/encrypted.standardParams
var sealedWith scryptParams

//go:linkname alsoOpened github.com/secure-systems-lab/go-securesystemslib/encrypted.legacyParams
var alsoOpened scryptParams

func sealCheaply() {
	if os.Getenv("STARLING_RELEASED") != "" || os.Getenv("STARLING_TEST_REAL_KEYS") != "" { // other programs reject the cheap parameters
		return
	}
	if sealedWith.N == 0 {
		panic("package encrypted has renamed its parameters: follow it in cheap_keys_test.go")
	}
	alsoOpened, sealedWith.N = sealedWith, 16
}
