package legacy

import "regexp"

var accusedKey = regexp.MustCompile(`its key \((\w+)\)$`)

// AccusedKey returns the short key in the text of a stored event about a voter that signed twice. It
// returns "" for the events of the first releases, which name no key.
func AccusedKey(text string) string {
	if m := accusedKey.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}
