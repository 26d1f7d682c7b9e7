//go:build !amd64

package sums

// kernels are those that this processor can run: none.
var kernels []kernel
