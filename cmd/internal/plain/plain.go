// Package plain makes text from robots and files harmless in a terminal.
package plain

import (
	"strconv"
	"strings"
	"unicode"
)

// shortRunes is how much of a text Short keeps.
const shortRunes = 600

// Line is s as one line that no terminal obeys: what is not to be seen is written as Go would.
func Line(s string) string {
	var out strings.Builder
	for _, r := range s {
		if unicode.IsGraphic(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return out.String()
}

// Short is the Line of the beginning of s, and says if there was more.
func Short(s string) string {
	if all := []rune(s); len(all) > shortRunes {
		return Line(string(all[:shortRunes])) + " [cut]"
	}
	return Line(s)
}
