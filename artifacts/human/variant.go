package human

import "strings"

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
		if at := strings.LastIndexByte(name, ' '); at >= 0 {
			name = name[:at] + VariantSuffix(name[at+1:])
		}
		shown[i] = name
	}
	return strings.Join(shown, sep)
}
