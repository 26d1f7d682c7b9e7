// Package text sanitizes and truncates untrusted text for reports, files and terminals.
package text

import (
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
)

// Clip truncates s to at most n bytes, at a rune boundary.
func Clip(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && s[n]&0xc0 == 0x80 {
		n--
	}
	return s[:n]
}

var lineBreaks = strings.NewReplacer("\n", " ", "\r", " ", "\t", " ")

// Plain joins the lines of s, makes them printable, and clips the result to n bytes.
func Plain(s string, n int) string { return Clip(human.Printable(lineBreaks.Replace(s)), n) }
