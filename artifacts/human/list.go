package human

import "fmt"

// Shorten returns the first n names, followed by "and 3 more" if there are others.
func Shorten(names []string, n int) []string {
	if len(names) <= n {
		return names
	}
	return append(names[:n:n], fmt.Sprintf("and %d more", len(names)-n))
}
