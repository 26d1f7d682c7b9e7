package tree

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
)

// A Style describes the capabilities of a terminal. Symbols and text never depend on Colour.
type Style struct {
	ASCII, Colour bool
}

// NeedsASCII reports whether the locale in the environment is not UTF-8.
func NeedsASCII(getenv func(string) string) bool {
	locale := strings.ToLower(cmp.Or(getenv("LC_ALL"), getenv("LC_CTYPE"), getenv("LANG")))
	return !strings.Contains(locale, "utf-8") && !strings.Contains(locale, "utf8")
}

// The text styles use only the terminal's palette, which the user has configured to be readable.
var (
	plain   = ansi.Style{}
	bold    = ansi.Style{}.Bold()
	faint   = ansi.Style{}.Faint()
	inverse = ansi.Style{}.Reverse(true)
	red     = ansi.Style{}.ForegroundColor(ansi.Red)
	green   = ansi.Style{}.ForegroundColor(ansi.Green)
	yellow  = ansi.Style{}.ForegroundColor(ansi.Yellow)
	cyan    = ansi.Style{}.ForegroundColor(ansi.Cyan)
	magenta = ansi.Style{}.ForegroundColor(ansi.Magenta)
	alarm   = ansi.Style{}.Bold().ForegroundColor(ansi.Red)
)

// marks holds the symbol and label of each mark. They match the web page.
var marks = map[viewmodel.Mark]struct {
	shape, ascii, words string
	attrs               ansi.Style
}{
	viewmodel.Done:    {"✔", "+", "updated", green},
	viewmodel.Busy:    {"◐", "*", "updating", cyan},
	viewmodel.Waiting: {"‖", "=", "waiting", yellow},
	viewmodel.Failed:  {"✘", "x", "failed", red},
	viewmodel.Offline: {"?", "?", "offline", magenta},
	viewmodel.Idle:    {"○", "o", "not updated", plain},
}

// byUrgency lists the marks, most urgent first.
var byUrgency = []viewmodel.Mark{viewmodel.Failed, viewmodel.Offline, viewmodel.Busy, viewmodel.Waiting, viewmodel.Idle, viewmodel.Done}

var toASCII = strings.NewReplacer("→", "->", "…", "...", "├", "|", "└", "`", "│", "|", "─", "-", "█", "#", "░", ".", "›", ">", "↑", "^", "↓", "v", "×", "x")

// draw converts trusted text to characters that the terminal supports.
func (s Style) draw(text string) string {
	if s.ASCII {
		return toASCII.Replace(text)
	}
	return text
}

func (s Style) paint(attrs ansi.Style, text string) string {
	if !s.Colour || len(attrs) == 0 || text == "" {
		return text
	}
	return attrs.Styled(text)
}

func (s Style) shape(m viewmodel.Mark) string {
	if s.ASCII {
		return marks[m].ascii
	}
	return marks[m].shape
}

func (s Style) mark(m viewmodel.Mark) string { return s.paint(marks[m].attrs, s.shape(m)) }

const (
	// maxText limits the bytes of one text that are processed. The rest is truncated.
	maxText = 8 << 10
	// maxAccents limits the combining marks on one character. More would overlap other lines.
	maxAccents = 2
)

// sanitize converts untrusted text to one line that is safe to print. Control characters are
// escaped as in "starling logs". Unicode joiners and modifiers are dropped, because terminals
// differ in how wide they draw text that contains them.
func (s Style) sanitize(text string) string {
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "…"
	}
	var out strings.Builder
	accents := maxAccents // drop combining marks without a base character
	for text = s.draw(text); text != ""; {
		r, size := utf8.DecodeRuneInString(text)
		accent := unicode.In(r, unicode.Mn, unicode.Me)
		switch {
		case r == '\n' || r == '\t' || unicode.Is(unicode.Zs, r):
			out.WriteByte(' ')
		case r == '\u200d' || unicode.Is(unicode.Variation_Selector, r) || isSkinTone(r) || accent && accents >= maxAccents:
		case unicode.Is(unicode.Regional_Indicator, r) || s.ASCII && size > 1:
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteString(human.Printable(text[:size]))
		}
		if accents++; !accent {
			accents = 0
		}
		text = text[size:]
	}
	return out.String()
}

func isSkinTone(r rune) bool { return r >= 0x1f3fb && r <= 0x1f3ff }

func widthOf(text string) int { return ansi.StringWidthWc(text) }

// cut truncates text to width columns, with an ellipsis if it is shortened.
func (s Style) cut(text string, width int) string {
	return ansi.TruncateWc(text, max(width, 0), s.draw("…"))
}

// fit truncates or pads text to exactly width columns.
func (s Style) fit(text string, width int) string {
	text = s.cut(text, width)
	return text + strings.Repeat(" ", max(0, width-widthOf(text)))
}

// unlimited is a line limit that no text reaches.
const unlimited = maxText

// wrap sanitises text and wraps it into at most the given number of lines. The first line starts
// with the prefix lead, and the other lines are indented to match. Lines break at spaces, so that
// command-line flags stay intact. A word is split only if it fills a whole line.
func (s Style) wrap(attrs ansi.Style, lead, text string, width, lines int) []string {
	lead = s.draw(lead)
	room := max(2, width-widthOf(lead))
	var out []string
	for rest := strings.TrimSpace(s.sanitize(text)); rest != ""; {
		line := ansi.TruncateWc(rest, room, "")
		switch space := strings.LastIndexByte(line, ' '); {
		case line == rest:
		case len(out) == lines-1 || line == "":
			line, rest = s.cut(rest, room), ""
		case rest[len(line)] != ' ' && space > 0:
			line = line[:space]
		}
		rest = strings.TrimLeft(strings.TrimPrefix(rest, line), " ")
		out = append(out, s.paint(attrs, lead+line))
		lead = strings.Repeat(" ", widthOf(lead))
	}
	return out
}

// bar renders a progress bar of the given width, followed by the percentage.
func (s Style) bar(permille, width int) string {
	permille = min(permille, 1000)
	full := permille * width / 1000
	return s.paint(cyan, s.draw(strings.Repeat("█", full))) + s.paint(faint, s.draw(strings.Repeat("░", width-full))) + fmt.Sprintf(" %3d%%", permille/10)
}

// countdown formats d, rounded up to whole seconds. It shows units, because "1:12" could mean
// minutes or hours.
func countdown(d time.Duration) string { return (d + time.Second - 1).Truncate(time.Second).String() }

// age formats d in one unit. A negative duration counts as zero.
func age(d time.Duration) string { return human.FormatAge(int64(max(d, 0) / time.Second)) }

func clock(t time.Time) string { return t.Local().Format("15:04:05") }
