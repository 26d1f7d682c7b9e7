package manifest

import "strings"

// BackslashRequirement is required by a variant whose image has BackslashFormat. Older robots
// cannot read that format. They do not know this requirement either, so they defer the release and
// report the requirement's name.
const BackslashRequirement = "newer-starling.backslash"

// FormatOf returns the lowest manifest format that can hold these entries. Always using the lowest
// format gives each image exactly one manifest, and lets as many robots as possible read that
// manifest.
func FormatOf(entries []Entry) uint {
	for i := range entries {
		if strings.Contains(entries[i].Path, `\`) || strings.Contains(entries[i].Target, `\`) {
			return BackslashFormat
		}
	}
	return Format
}
