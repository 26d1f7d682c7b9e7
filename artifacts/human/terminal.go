package human

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable returns s as one line that is safe to print on a terminal. Control characters,
// invisible formatting characters and invalid UTF-8 become Go escapes, such as \n, \x1b and \u202e.
// No character is dropped. Applying Printable to its own result changes nothing.
func Printable(s string) string {
	return replaceInvisible(s, func(char string) string {
		if len(char) == 1 && char != "\n" && char != "\t" {
			return fmt.Sprintf(`\x%02x`, char)
		}
		return strings.Trim(strconv.QuoteToASCII(char), `"`)
	})
}

// Clip truncates s to at most n bytes, at a rune boundary.
func Clip(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

var lineBreaks = strings.NewReplacer("\n", " ", "\r", " ", "\t", " ")

// OneLine replaces line breaks and tabs with spaces, applies Printable, and clips the result to n
// bytes.
func OneLine(s string, n int) string { return Clip(Printable(lineBreaks.Replace(s)), n) }

// ShellQuote returns s as one word of a POSIX shell command, and adds quotes only if they are
// needed. If s contains no newline, the result is also safe to print: Printable would not change
// it.
func ShellQuote(s string) string {
	const safe = "/._-+=:,@%0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	if s != "" && s[0] != '=' && strings.Trim(s, safe) == "" { // zsh expands =word
		return s
	}
	return "'" + replaceInvisible(strings.ReplaceAll(s, "'", `'\''`), func(char string) string {
		if char == "\n" { // command substitution would strip it
			return char
		}
		var octal []byte
		for _, b := range []byte(char) {
			octal = fmt.Appendf(octal, `\%03o`, b)
		}
		return `'"$(printf '` + string(octal) + `')"'` // dash lacks $'…'
	}) + "'"
}

// replaceInvisible replaces each invalid byte in s, and each character that is neither visible nor
// a space. The given function returns the replacement.
func replaceInvisible(s string, with func(char string) string) string {
	var out []byte
	copied := 0
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		if !unicode.IsGraphic(r) || r == utf8.RuneError && size == 1 {
			out = append(append(out, s[copied:i]...), with(s[i:i+size])...)
			copied = i + size
		}
		i += size
	}
	if copied == 0 {
		return s
	}
	return string(out) + s[copied:]
}
