//go:build !amd64

package sums

// kernels is empty, because there is no multi-buffer implementation for this architecture.
var kernels []kernel
