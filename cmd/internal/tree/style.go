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
	"github.com/starling-swarm/starling/cmd/internal/sight"
)

// A Style is what a terminal can show. Shapes and words never depend on Colour.
type Style struct {
	ASCII, Colour bool
}

// NeedsASCII reports whether the locale that getenv tells of is another than UTF-8.
func NeedsASCII(getenv func(string) string) bool {
	locale := strings.ToLower(cmp.Or(getenv("LC_ALL"), getenv("LC_CTYPE"), getenv("LANG")))
	return !strings.Contains(locale, "utf-8") && !strings.Contains(locale, "utf8")
}

// Inks are among the terminal's own colours, which its owner has chosen to be readable.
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

// marks are drawn and named as in the page.
var marks = map[sight.Mark]struct {
	shape, ascii, words string
	ink                 ansi.Style
}{
	sight.Done:    {"✔", "+", "runs it", green},
	sight.Busy:    {"◐", "*", "on its way", cyan},
	sight.Waiting: {"‖", "=", "waits", yellow},
	sight.Failed:  {"✘", "x", "failed", red},
	sight.Away:    {"?", "?", "away", magenta},
	sight.Idle:    {"○", "o", "keeps its release", plain},
}

// byUrgency are the marks, from the one that needs a look most.
var byUrgency = []sight.Mark{sight.Failed, sight.Away, sight.Busy, sight.Waiting, sight.Idle, sight.Done}

var toASCII = strings.NewReplacer("→", "->", "…", "...", "├", "|", "└", "`", "│", "|", "─", "-", "█", "#", "░", ".", "›", ">", "↑", "^", "↓", "v", "×", "x")

// draw is text of this package's own, in characters that the terminal has.
func (s Style) draw(text string) string {
	if s.ASCII {
		return toASCII.Replace(text)
	}
	return text
}

func (s Style) paint(ink ansi.Style, text string) string {
	if !s.Colour || len(ink) == 0 || text == "" {
		return text
	}
	return ink.Styled(text)
}

func (s Style) shape(m sight.Mark) string {
	if s.ASCII {
		return marks[m].ascii
	}
	return marks[m].shape
}

func (s Style) mark(m sight.Mark) string { return s.paint(marks[m].ink, s.shape(m)) }

const (
	// maxText bounds the bytes that are looked at of one text; the rest is cut.
	maxText = 8 << 10
	// maxAccents bounds those on one letter: more of them are drawn over other lines.
	maxAccents = 2
)

// tame is text from elsewhere as one line that a terminal shows and does not obey. What would steer it
// is written out as starling logs does; what joins characters to one of a width that terminals
// disagree on is left out.
func (s Style) tame(text string) string {
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "…"
	}
	var out strings.Builder
	accents := maxAccents // there is no letter for them yet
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

// cut is text in at most so many columns; its end shows if something is left out.
func (s Style) cut(text string, width int) string {
	return ansi.TruncateWc(text, max(width, 0), s.draw("…"))
}

// fit is text in just so many columns.
func (s Style) fit(text string, width int) string {
	text = s.cut(text, width)
	return text + strings.Repeat(" ", max(0, width-widthOf(text)))
}

// whole is as many lines as a text takes.
const whole = maxText

// wrap is text from elsewhere in at most so many lines, the first after lead and the others below it.
// It breaks at spaces only, so that a flag stays whole, and within a word that fills a line.
func (s Style) wrap(ink ansi.Style, lead, text string, width, lines int) []string {
	lead = s.draw(lead)
	room := max(2, width-widthOf(lead))
	var out []string
	for rest := strings.TrimSpace(s.tame(text)); rest != ""; {
		line := ansi.TruncateWc(rest, room, "")
		switch space := strings.LastIndexByte(line, ' '); {
		case line == rest:
		case len(out) == lines-1 || line == "":
			line, rest = s.cut(rest, room), ""
		case rest[len(line)] != ' ' && space > 0:
			line = line[:space]
		}
		rest = strings.TrimLeft(strings.TrimPrefix(rest, line), " ")
		out = append(out, s.paint(ink, lead+line))
		lead = strings.Repeat(" ", widthOf(lead))
	}
	return out
}

// bar shows a share in so many columns, and as a number.
func (s Style) bar(permille, width int) string {
	permille = min(permille, 1000)
	full := permille * width / 1000
	return s.paint(cyan, s.draw(strings.Repeat("█", full))) + s.paint(faint, s.draw(strings.Repeat("░", width-full))) + fmt.Sprintf(" %3d %%", permille/10)
}

// countdown rounds d up to seconds. It shows units, because 1:12 may be minutes or hours.
func countdown(d time.Duration) string { return (d + time.Second - 1).Truncate(time.Second).String() }

// age is 14s, 3m, 2h or 5d.
func age(d time.Duration) string {
	switch n := int64(max(d, 0) / time.Second); {
	case n < 120:
		return fmt.Sprintf("%ds", n)
	case n < 2*3600:
		return fmt.Sprintf("%dm", n/60)
	case n < 48*3600:
		return fmt.Sprintf("%dh", n/3600)
	default:
		return fmt.Sprintf("%dd", n/86400)
	}
}

func clock(t time.Time) string { return t.Local().Format("15:04:05") }
