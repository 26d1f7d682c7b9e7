// Package human parses and formats text that people write and read: times, sizes, percentages and
// labels, and files that have passed through editors, chat or email.
//
// Input with only one possible meaning is accepted in any spelling. For example, "2 hours" equals
// 2h, and a file saved on Windows equals its Unix form. Ambiguous input is an error that suggests
// what to write.
package human

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf16"
)

// spaces replaces the special spaces of word processors and web pages with ordinary spaces, and
// removes zero-width characters.
var spaces = strings.NewReplacer("\u00a0", " ", "\u2007", " ", "\u2009", " ", "\u202f", " ", "\u3000", " ", "\u200b", "", "\u2060", "", "\ufeff", "")

// Text returns a file's text in UTF-8 and undoes the changes that editors, email and chat programs
// make to text. It handles a byte-order mark, UTF-16, no-break spaces, CR line ends, a Markdown
// code fence and email quoting with ">". Line numbers are preserved, and everything else stays
// unchanged.
func Text(data []byte) []byte { return []byte(unwrapped(spaces.Replace(toUTF8(data)))) }

// ExactText is like Text, but keeps special spaces and zero-width characters, for files whose values
// must not change.
func ExactText(data []byte) string { return unwrapped(toUTF8(data)) }

// Conflict describes the first unresolved git merge conflict in text, and returns its line. The line
// is 0 if there is none.
func Conflict(text string) (line int, message string) {
	for l := range strings.Lines(text) {
		line++
		marker, _, _ := strings.Cut(strings.TrimRight(l, "\r\n"), " ")
		if slices.Contains([]string{"<<<<<<<", "|||||||", "=======", ">>>>>>>"}, marker) {
			return line, "unresolved git merge conflict: keep the correct lines, and delete the markers <<<<<<<, ======= and >>>>>>>"
		}
	}
	return 0, ""
}

// toUTF8 converts UTF-16, and removes a byte-order mark.
func toUTF8(data []byte) string {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		data = fromUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		data = fromUTF16(data[2:], binary.BigEndian)
	case len(data) > 1 && data[0] != 0 && data[1] == 0: // UTF-16 without a byte-order mark
		data = fromUTF16(data, binary.LittleEndian)
	case len(data) > 1 && data[0] == 0 && data[1] != 0:
		data = fromUTF16(data, binary.BigEndian)
	}
	return strings.TrimLeft(string(data), "\ufeff")
}

// unwrapped converts CR line ends, and removes mail quoting and a code fence.
func unwrapped(text string) string {
	if !strings.Contains(text, "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	return unfenced(unquoted(text))
}

func fromUTF16(data []byte, order binary.ByteOrder) []byte {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
}

// unquoted removes email quoting if every line that is not empty starts with ">".
func unquoted(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		rest, quoted := strings.CutPrefix(strings.TrimLeft(line, " "), ">")
		if !quoted && strings.TrimSpace(line) != "" {
			return text
		}
		if !quoted {
			rest = line
		}
		out.WriteString(strings.TrimPrefix(rest, " "))
	}
	return out.String()
}

// unfenced removes a Markdown code fence around text. It replaces the removed leading lines with
// empty ones, to preserve line numbers.
func unfenced(text string) string {
	body, ok := strings.CutPrefix(strings.TrimSpace(text), "```")
	if !ok {
		return text
	}
	_, inside, ok := strings.Cut(body, "\n") // the first line may name the language
	if !ok {
		return text
	}
	above := text[:strings.Index(text, "```")]
	return strings.Repeat("\n", strings.Count(above, "\n")+1) + strings.TrimSuffix(inside, "```")
}
