// Package redact replaces the values of secrets in text that leaves a robot, such as a program's
// output.
//
// It finds a value as it is, and as it appears inside a JSON or Go string literal. Each line of a value
// is found separately, because logs add a prefix to every line. It cannot find a value that was encoded
// in another way or cut short, so redact a text before truncating it.
package redact

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

const (
	// Mask replaces a secret.
	Mask = "[redacted]"
	// shortBytes is the length below which a value is replaced only as a whole word. Replacing it inside
	// other words would make the text unreadable, and the gaps would reveal the value.
	shortBytes = 4
)

// A Redactor knows a set of secrets. It is immutable. A nil Redactor replaces nothing.
type Redactor struct {
	patterns []string // none is empty or contains a line break
	longest  int      // in bytes
}

// New returns a Redactor for the values of secrets. It returns nil if there is nothing to replace.
func New(secrets ...string) *Redactor {
	r := &Redactor{}
	for _, secret := range secrets {
		lines := strings.FieldsFunc(secret, func(c rune) bool { return c == '\n' || c == '\r' })
		for _, line := range lines {
			line = strings.TrimSpace(line)
			punctuation := len(lines) > 1 && len(line) < shortBytes && !slices.ContainsFunc([]byte(line), isWordByte)
			if line != "" && !punctuation { // such as the braces of a JSON document
				r.patterns = append(r.patterns, spellings(line)...)
			}
		}
	}
	if len(r.patterns) == 0 {
		return nil
	}
	slices.Sort(r.patterns)
	r.patterns = slices.Compact(r.patterns)
	for _, p := range r.patterns {
		r.longest = max(r.longest, len(p))
	}
	return r
}

// spellings returns a line and its escaped forms, without the enclosing quotation marks.
func spellings(line string) []string {
	inner := func(quoted string) string { return quoted[1 : len(quoted)-1] }
	asJSON, _ := json.Marshal(line) // cannot fail for a string
	return []string{line, inner(string(asJSON)), inner(strconv.Quote(line)), inner(strconv.QuoteToASCII(line))}
}

func isWordByte(c byte) bool {
	return c >= 0x80 || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}

// String returns text with Mask in place of each secret.
func (r *Redactor) String(text string) string { return r.Part(text, 0, len(text)) }

// Part returns text[from:to] with Mask in place of each secret, including a secret that begins before
// from or ends after to. The text needs [Redactor.Margin] bytes on either side, where they exist.
func (r *Redactor) Part(text string, from, to int) string {
	part, _ := r.replace(text, from, to, false)
	return part
}

// replace implements Part. The flag says whether the byte before the part has been masked already.
// The result says the same of the part's last byte.
func (r *Redactor) replace(text string, from, to int, masking bool) (string, bool) {
	hidden := r.find(text)
	if hidden == nil {
		return text[from:to], false
	}
	var out strings.Builder
	for i := from; i < to; i++ {
		if !hidden[i] {
			out.WriteByte(text[i])
		} else if !masking {
			out.WriteString(Mask)
		}
		masking = hidden[i]
	}
	return out.String(), masking
}

// Margin returns how many bytes before and after a part of a text can decide what is replaced in it.
func (r *Redactor) Margin() int {
	if r == nil {
		return 0
	}
	return r.longest
}

// find marks the bytes that belong to a secret. Secrets may overlap. It returns nil if there are none.
func (r *Redactor) find(text string) (hidden []bool) {
	if r == nil {
		return nil
	}
	for _, p := range r.patterns {
		for start, marked := 0, 0; ; start++ {
			i := strings.Index(text[start:], p)
			if i < 0 {
				break
			}
			start += i
			end := start + len(p)
			if len(p) < shortBytes && (start > 0 && isWordByte(text[start-1]) || end < len(text) && isWordByte(text[end])) {
				continue
			}
			if hidden == nil {
				hidden = make([]bool, len(text))
			}
			for marked = max(marked, start); marked < end; marked++ {
				hidden[marked] = true
			}
		}
	}
	return hidden
}
