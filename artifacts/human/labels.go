package human

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const labelSeparators = ",; \t\r\n"

// labelKey matches the key of a label. It accepts more than is valid, so that an invalid key is
// rejected later by the roster (the swarm's member list), whose error explains the naming rule.
var labelKey = regexp.MustCompile(`^[\pL\pN._/-]+$`)

// nextLabel matches the separator and key that end an unquoted value.
var nextLabel = regexp.MustCompile(`[,;\s]+[^,;\s=]+\s*=`)

// Labels parses lists of KEY=VALUE pairs, separated by commas, semicolons or spaces, and merges the
// lists. A value may be empty or contain spaces. A value that contains a comma needs double quotes:
// site="Portland, OR". Two values for one key are an error. All errors are of type *Error.
func Labels(lists ...string) (map[string]string, error) {
	labels := map[string]string{}
	for _, list := range lists {
		for rest, more := list, true; more; more = rest != "" {
			key, after, ok := strings.Cut(rest, "=")
			if key = Trim(key); !ok || !labelKey.MatchString(key) {
				return nil, &Error{list, "is not a list of labels", "KEY=VALUE, such as site=north,role=hil"}
			}
			value, after, clear := cutLabelValue(after)
			if !clear {
				return nil, &Error{list, "may be one label or several",
					fmt.Sprintf("KEY=VALUE for each label, or '%s=%q' for a single value", key, value)}
			}
			if old, ok := labels[key]; ok && old != value {
				return nil, &Error{list, "gives label " + key + " a second value",
					fmt.Sprintf("either %q or %q", old, value)}
			}
			labels[key], rest = value, strings.TrimLeft(after, labelSeparators)
		}
	}
	return labels, nil
}

// cutLabelValue splits s after its first label value. If it is ambiguous where the value ends, the
// third result is false.
func cutLabelValue(s string) (value, rest string, clear bool) {
	if text := strings.TrimSpace(s); strings.HasPrefix(text, `"`) {
		if quoted, err := strconv.QuotedPrefix(text); err == nil {
			value, err = strconv.Unquote(quoted)
			return value, text[len(quoted):], err == nil
		}
	}
	if at := nextLabel.FindStringIndex(s); at != nil {
		s, rest = s[:at[0]], s[at[0]:]
	}
	value = strings.TrimSpace(strings.TrimRight(s, labelSeparators))
	return value, rest, !strings.ContainsAny(value, ",，")
}

// FormatLabels formats labels in the order of their keys, as Labels reads them:
// "model=mk1 site=north".
func FormatLabels(labels map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		value := labels[key]
		if strings.ContainsAny(value, `,，;="`) || value != Printable(strings.TrimSpace(value)) {
			value = strconv.Quote(value)
		}
		pairs = append(pairs, key+"="+value)
	}
	return strings.Join(pairs, " ")
}
