// Package plain applies human.Printable to the formatted output of commands.
package plain

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/human"
)

// shortRunes is the number of runes that Short keeps.
const shortRunes = 600

// Short returns s as one printable line. A long text is truncated and marked as such.
func Short(s string) string {
	if all := []rune(s); len(all) > shortRunes {
		return human.Printable(string(all[:shortRunes])) + " [cut]"
	}
	return human.Printable(s)
}

// Safe is text that is already printable, apart from the program's own colours and line breaks.
type Safe string

// Lines makes s printable, but keeps its line breaks and tabs.
func Lines(s string) Safe {
	var out strings.Builder
	for {
		i := strings.IndexAny(s, "\n\t")
		if i < 0 {
			return Safe(out.String() + human.Printable(s))
		}
		out.WriteString(human.Printable(s[:i]) + s[i:i+1])
		s = s[i+1:]
	}
}

// Message is like Lines, but is meant for error messages. Unless all continuation lines are already
// indented, it indents them. A line break in a file name therefore cannot imitate the start of
// another message.
func Message(s string) Safe {
	if strings.Count(s, "\n") != strings.Count(s, "\n ") {
		s = strings.ReplaceAll(strings.TrimRight(s, "\n"), "\n", "\n  ")
	}
	return Lines(s)
}

// Wrap joins words into lines of at most width runes. A longer word gets a line of its own. There is
// always at least one line.
func Wrap(words []string, width int) []string {
	lines := []string{""}
	for _, word := range words {
		switch last := &lines[len(lines)-1]; {
		case *last == "":
			*last = word
		case utf8.RuneCountInString(*last+word) < width:
			*last += " " + word
		default:
			lines = append(lines, word)
		}
	}
	return lines
}

// Sprintf is like fmt.Sprintf, but converts each argument to one printable line. Arguments of type
// Safe are left unchanged.
func Sprintf(format string, args ...any) Safe {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers' formats
	}
	wrapped := make([]any, len(args))
	for i, arg := range args {
		switch arg.(type) {
		case Safe, int: // an int may be the width in %*s
			wrapped[i] = arg
		default:
			wrapped[i] = printable{arg}
		}
	}
	return Safe(fmt.Sprintf(string(Lines(format)), wrapped...))
}

// Fprintf writes the result of Sprintf to w.
func Fprintf(w io.Writer, format string, args ...any) (int, error) {
	return io.WriteString(w, string(Sprintf(format, args...)))
}

type printable struct{ value any }

func (p printable) Format(f fmt.State, verb rune) {
	fmt.Fprint(f, human.Printable(fmt.Sprintf(fmt.FormatString(f, verb), p.value)))
}
