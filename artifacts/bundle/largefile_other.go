//go:build !linux

package bundle

const largeFile = 0
