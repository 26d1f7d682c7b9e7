//go:build !amd64

package sums

// twoLanes says that blocks can be called.
const twoLanes = false

func blocks(_, _ *[8]uint32, _, _ *byte, _ int) { panic("sums: no two at a time here") }
