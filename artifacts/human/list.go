package human

import (
	"fmt"
	"strings"
)

// Shorten returns the first n names, followed by "and 3 more" if there are others.
func Shorten(names []string, n int) []string {
	if len(names) <= n {
		return names
	}
	return append(names[:n:n], fmt.Sprintf("and %d more", len(names)-n))
}

// JoinFirst joins the first n names with sep, and appends " and 3 more" if there are others.
func JoinFirst(names []string, n int, sep string) string {
	if len(names) <= n {
		return strings.Join(names, sep)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:n], sep), len(names)-n)
}

// Count formats a number with a noun that has a regular plural, as in "1 robot" or "2 robots".
func Count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// WithCause returns "text: cause", or only text if cause is empty.
func WithCause(text, cause string) string {
	if cause == "" {
		return text
	}
	return text + ": " + cause
}

// VariantSuffix returns the text that follows the name of a release to identify a variant, such as
// " (variant mk1)". It is empty for the default variant, whose name "all" would read as a word.
func VariantSuffix(variant string) string {
	if variant == "all" {
		return ""
	}
	return " (variant " + variant + ")"
}

// ImageNames joins image names for display. The last word of each name is a variant, as in
// "app 1.1 mk1" and "pack app 1.0 → 1.1 all".
func ImageNames(names []string, sep string) string {
	shown := make([]string, len(names))
	for i, name := range names {
		if release, variant, ok := strings.CutLast(name, " "); ok {
			name = release + VariantSuffix(variant)
		}
		shown[i] = name
	}
	return strings.Join(shown, sep)
}
