// Package human reads what people write by hand: times, sizes and shares in the forms in which
// they are typed, and text files as editors, chats and mails leave them.
//
// What can only mean one thing means that, however it is written: "2 hours" is 2h, and a file
// of Windows is the same file. What can mean two things is an error that says what to write.
package human

import (
	"bytes"
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// spaces are those that word processors and web pages put where a person typed one, and marks
// without a width that nobody sees.
var spaces = strings.NewReplacer("\u00a0", " ", "\u2007", " ", "\u2009", " ", "\u202f", " ", "\u3000", " ", "\u200b", "", "\u2060", "", "\ufeff", "")

// Text is the file's text in UTF-8, without what saving and sending have added: a byte-order
// mark, UTF-16, no-break spaces, the line ends of old Macs, a fence of backquotes, the > of a
// mail that quotes. Each line keeps its number. What it does not know stays as it is.
func Text(data []byte) []byte { return []byte(unwrapped(spaces.Replace(toUTF8(data)))) }

// toUTF8 converts UTF-16, and removes a byte-order mark.
func toUTF8(data []byte) string {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		data = fromUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		data = fromUTF16(data[2:], binary.BigEndian)
	case len(data) > 1 && data[0] != 0 && data[1] == 0: // the mark is missing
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

// unquoted is text without the > that a mail puts before each line of another.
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

// unfenced is text without the backquotes around it. Empty lines stand for what is gone above.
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
