//go:build !linux

package store

import "errors"

func dropPageCache(int) {}

func readAhead(int) {}

func cloneFile(int, int) error { return errors.ErrUnsupported }

func preallocate(int, int64, int64) {}

func isHole(int, int64, int64) bool { return false }

func isOnlyUser(int) bool { return false }

func isUnwritten(int) bool { return false }

var timesShowMappedWrites = func(int) bool { return false }
