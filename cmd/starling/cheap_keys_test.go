package main

import (
	"os"
	_ "unsafe" // for go:linkname
)

// The tests open and seal keys a thousand times, and scrypt is made to be slow: that would be half of their work.
// So the keys of this test binary are sealed cheaply. Programs that tests build, and package trust's own tests,
// seal as users do.

type scryptParams struct{ N, R, P int }

//go:linkname sealedWith github.com/secure-systems-lab/go-securesystemslib/encrypted.standardParams
var sealedWith scryptParams

//go:linkname alsoOpened github.com/secure-systems-lab/go-securesystemslib/encrypted.legacyParams
var alsoOpened scryptParams

func sealCheaply() {
	if os.Getenv("STARLING_RELEASED") != "" || os.Getenv("STARLING_TEST_REAL_KEYS") != "" { // other programs open no cheap key
		return
	}
	if sealedWith.N == 0 {
		panic("package encrypted has renamed its parameters: follow it in cheap_keys_test.go")
	}
	alsoOpened, sealedWith.N = sealedWith, 16
}
