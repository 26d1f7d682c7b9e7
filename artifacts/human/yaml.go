package human

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"
)

// YAML cleans up a YAML file as Text does for other files. It also repairs three more mistakes:
// typographic quotes around a whole value, a long dash before a list item, and tab indentation in a
// file that is indented only with tabs. It never changes quoted text or the content of a block
// scalar. Use Hint to describe the characters that this function cannot repair.
func YAML(data []byte) []byte {
	text := ExactText(data)
	if !strings.ContainsFunc(text, func(r rune) bool { return r == '\t' || r >= utf8.RuneSelf }) {
		return []byte(text)
	}
	m := yamlCleaner{tabs: tabbed(spaces.Replace(text)), dashes: -1}
	for line := range strings.Lines(text) {
		m.line(line)
	}
	return m.out.Bytes()
}

// tabbed reports whether text is indented only with tabs, in which case each tab can be replaced by
// two spaces.
func tabbed(text string) bool {
	found := false
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) != "" && line[0] == ' ' {
			return false
		}
		found = found || line[0] == '\t'
	}
	return found
}

// A yamlCleaner tracks enough of YAML's syntax to distinguish text from structure.
type yamlCleaner struct {
	out  bytes.Buffer
	tabs bool // tabs indent the file

	quote  byte   // the open quote, or 0
	flow   int    // the number of open brackets
	plain  bool   // inside an unquoted scalar
	block  bool   // inside a block scalar
	margin string // the indentation of the block scalar, as typed
	parent int    // the column of the last key or dash; its value continues in deeper lines
	wanted bool   // the last key has no value yet
	dashes int    // the column of the list with long dashes
}

// blanks lists space, tab and the special Unicode spaces that the package variable spaces replaces
// or removes.
const blanks = " \t\u00a0\u2007\u2009\u202f\u3000\u200b\u2060\ufeff"

func (m *yamlCleaner) indentation(typed string) string {
	if m.tabs {
		typed = strings.ReplaceAll(typed, "\t", "  ")
	}
	return spaces.Replace(typed)
}

func (m *yamlCleaner) line(line string) {
	body := strings.TrimLeft(line, blanks)
	typed := line[:len(line)-len(body)]
	indent, empty := m.indentation(typed), strings.TrimSpace(body) == ""
	switch {
	case m.quote != 0:
		m.scan(line, m.out.Len())
		return
	case m.block && (empty && m.margin != "" || !empty && len(indent) > m.parent):
		if m.margin == "" {
			m.margin = typed
			if n := len(line) - len(strings.TrimLeft(line, " ")); n > m.parent {
				m.margin = line[:n]
			}
		}
		if content, ok := strings.CutPrefix(line, m.margin); ok {
			m.out.WriteString(m.indentation(m.margin) + content)
		} else if empty {
			m.out.WriteString(body)
		} else {
			m.out.WriteString(indent + body)
		}
		return
	case empty:
		m.out.WriteString(body)
		return
	}
	m.block, m.margin = false, ""
	m.plain = m.plain && (m.flow > 0 || len(indent) > m.parent)
	r, size := utf8.DecodeRuneInString(body)
	if (r == '–' || r == '—') && startsBlank(body[size:]) && !m.plain && (m.wanted || m.dashes == len(indent)) {
		body, m.dashes = "-"+body[size:], len(indent)
	}
	start := m.out.Len()
	m.out.WriteString(indent)
	m.scan(body, start)
}

// startsBlank reports whether s starts with a space or is the end of a line.
func startsBlank(s string) bool {
	r, _ := utf8.DecodeRuneInString(strings.TrimLeft(s, "\u200b\u2060\ufeff"))
	return s == "" || unicode.IsSpace(r)
}

// scan copies s, the rest of the current line, to the output. The parameter start is the offset in
// the output at which the line begins.
func (m *yamlCleaner) scan(s string, start int) {
	token, separated := m.out.Len()-start, true // the column of the current key or value
	for s != "" {
		r, n := utf8.DecodeRuneInString(s)
		text := s[:n]
		switch {
		case m.quote != 0:
			if m.quote == '"' && r == '\\' && len(s) > 1 {
				text, n = s[:2], 2
			} else if s[0] == m.quote { // '' closes the quote and opens it again
				m.quote = 0
			}
		case r == '\r' || r == '\n':
		case strings.ContainsRune(blanks, r):
			text, n = m.gap(s)
		case r == '#' && (separated || !m.plain):
			text, n, m.plain = s, len(s), false
		case r == ':' && (startsBlank(s[1:]) || m.flow > 0 && (!m.plain || s[1] == '"' || s[1] == '\'')):
			m.plain, m.wanted, m.parent = false, true, token
		case m.flow > 0 && (r == ']' || r == '}'):
			m.plain, m.wanted, m.flow = false, false, m.flow-1
		case m.flow > 0 && r == ',':
			m.plain = false
		case (r == '[' || r == '{') && (m.flow > 0 || !m.plain):
			m.plain, m.flow = false, m.flow+1
		case !m.plain && !m.block:
			token = m.out.Len() - start
			text, n = m.token(s, token)
		}
		m.out.WriteString(text)
		s, separated = s[n:], unicode.IsSpace(r) || separated && text == ""
	}
}

// gap cleans the whitespace at the start of s. It returns the replacement text and the number of
// bytes of s that it replaces. An ideographic space (U+3000) inside a value is kept, because people
// type it on purpose.
func (m *yamlCleaner) gap(s string) (text string, n int) {
	rest := strings.TrimLeft(s, blanks)
	text = s[:len(s)-len(rest)]
	if m.plain && rest != "" && !strings.Contains("#:,]}\r\n", rest[:1]) && strings.Trim(text, " \u3000") == "" {
		return text, len(text)
	}
	return spaces.Replace(text), len(text)
}

// token processes the first characters of s, which begins with a YAML key, value or indicator. It
// returns the text to output and the number of bytes of s that this text replaces.
func (m *yamlCleaner) token(s string, column int) (text string, n int) {
	r, n := utf8.DecodeRuneInString(s)
	m.wanted = false
	switch {
	case column == 0 && strings.HasPrefix(s, "---") && startsBlank(s[3:]):
		n = 3
	case (r == '-' || r == '?') && startsBlank(s[1:]):
		m.parent = column
	case r == '"' || r == '\'':
		m.quote = s[0]
	case r == '&' || r == '!': // an anchor or a tag precedes the value
		if n = strings.IndexAny(s, blanks+",]}\r\n"); n < 0 {
			n = len(s)
		}
	case (r == '|' || r == '>') && m.flow == 0:
		m.block = true
	case strings.ContainsRune(quotes, r):
		if value, length := quotedValue(s[n:], r, m.flow > 0); length > 0 {
			return value, n + length
		}
		fallthrough
	default:
		m.plain = true
	}
	return s[:n], n
}

// quotedValue converts a value in typographic quotes to a single-quoted YAML scalar. It returns the
// scalar and the number of bytes of s that it consumed. If there is no closing quote, or the value
// continues after the closing quote, the number is 0.
func quotedValue(s string, open rune, inFlow bool) (string, int) {
	closing := "“”„‟«»"
	if !strings.ContainsRune(closing, open) {
		closing = "‘’‚‛"
	}
	end := strings.IndexAny(s, closing)
	if end < 0 {
		return "", 0
	}
	_, size := utf8.DecodeRuneInString(s[end:])
	after := strings.TrimLeft(s[end+size:], blanks+"\r\n")
	if after != "" && after[0] != '#' && after[0] != ':' && !(inFlow && strings.ContainsRune(",]}", rune(after[0]))) {
		return "", 0
	}
	return "'" + strings.ReplaceAll(s[:end], "'", "''") + "'", end + size
}

// Hint returns advice for a line that failed to parse as YAML, if the line has a mistake that is
// hard to see. The result is empty or starts with a colon.
func Hint(line string) string {
	body := strings.TrimLeft(line, " \t")
	key, value, colon := strings.Cut(body, ":")
	switch {
	case strings.Contains(line[:len(line)-len(body)], "\t"):
		return ": the line is indented by a tab: write spaces"
	case strings.ContainsRune(line, utf8.RuneError):
		return ": a character is not UTF-8: save the file as UTF-8"
	case strings.ContainsAny(line, quotes):
		return `: the line has a typographic quote: write "`
	case strings.HasPrefix(body, "–"), strings.HasPrefix(body, "—"):
		return ": the line starts with a long dash: write -"
	case strings.Contains(line, "："):
		return ": the line has a full-width colon: write : and a space"
	case colon && value != "" && !strings.ContainsAny(value[:1], " \r\n") && !strings.ContainsAny(key, " \"'{["):
		return ": write a space after the colon"
	}
	return ""
}
