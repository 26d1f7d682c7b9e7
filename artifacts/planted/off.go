//go:build !planted

package planted

// Is reports whether the named bug is enabled. It always returns false in this build.
func Is(string) bool { return false }
