//go:build !linux

package p2p

import "syscall"

// A lowWater does nothing on this platform, so every packet wakes the reader.
type lowWater struct{}

func newLowWater(syscall.RawConn) lowWater { return lowWater{} }

func (*lowWater) await(int, int) (again bool, err error) { return false, nil }

func received(syscall.RawConn) int64 { return 0 }
