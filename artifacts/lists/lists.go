// Package lists holds the operations on slices and maps that the standard library lacks. Each
// function visits the elements in order, and only AppendNew may write to its argument.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package lists

import "slices"

// Map returns the result of f for each element. It returns nil for an empty list.
func Map[E, R any](list []E, f func(E) R) []R {
	out := slices.Grow([]R(nil), len(list))
	for _, e := range list {
		out = append(out, f(e))
	}
	return out
}

// Strings converts names of a string type to plain strings. It returns nil for an empty list.
func Strings[E ~string](list []E) []string {
	return Map(list, func(e E) string { return string(e) })
}

// Filter returns a new list of the matching elements, or nil if there are none.
func Filter[E any](list []E, match func(E) bool) (out []E) {
	for _, e := range list {
		if match(e) {
			out = append(out, e)
		}
	}
	return out
}

// Count returns the number of matching elements.
func Count[E any](list []E, match func(E) bool) (n int) {
	for _, e := range list {
		if match(e) {
			n++
		}
	}
	return n
}

// Sum adds up the results of f.
func Sum[E any, N ~int | ~int64](list []E, f func(E) N) (sum N) {
	for _, e := range list {
		sum += f(e)
	}
	return sum
}

// Find returns the first matching element, and reports whether there is one.
func Find[E any](list []E, match func(E) bool) (e E, ok bool) {
	if i := slices.IndexFunc(list, match); i >= 0 {
		return list[i], true
	}
	return e, false
}

// First returns the first matching element, or the zero value.
func First[E any](list []E, match func(E) bool) E {
	e, _ := Find(list, match)
	return e
}

// FirstPointer returns the address of the first matching element in list, or nil.
func FirstPointer[E any](list []E, match func(E) bool) *E {
	if i := slices.IndexFunc(list, match); i >= 0 {
		return &list[i]
	}
	return nil
}

// AppendNew appends e unless the list already contains it.
func AppendNew[E comparable](list []E, e E) []E {
	if slices.Contains(list, e) {
		return list
	}
	return append(list, e)
}

// Set returns the elements as a set, which is never nil.
func Set[E comparable](list []E) map[E]bool {
	return SetOf(list, func(e E) E { return e })
}

// SetOf returns the set of the elements' keys, which is never nil.
func SetOf[E any, K comparable](list []E, key func(E) K) map[K]bool {
	set := map[K]bool{}
	for _, e := range list {
		set[key(e)] = true
	}
	return set
}

// HasAll reports whether have contains each entry of want, as when a robot's labels match a selector.
// A missing key counts as the zero value.
func HasAll[K, V comparable](have, want map[K]V) bool {
	for key, value := range want {
		if have[key] != value {
			return false
		}
	}
	return true
}
