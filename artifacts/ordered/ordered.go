// Package ordered sorts slices.
//
// Deprecated: Use the standard package slices.
package ordered

import "slices"

// Stable sorts list by compare and keeps equal elements in their original order.
//
// Deprecated: Use [slices.SortStableFunc].
func Stable[T any](list []T, compare func(a, b T) int) {
	slices.SortStableFunc(list, compare)
}
