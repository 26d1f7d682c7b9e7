// Package redact replaces the values of secrets in text that leaves a robot, such as a program's
// output.
//
// It finds a value as it is, and as it appears inside a JSON or Go string literal. Each line of a value
// is found separately, because logs add a prefix to every line. It cannot find a value that was encoded
// in another way. Redact a text before truncating it, or else use [Redactor.Fragment].
package redact

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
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
	part, _ := replace(text, r.find(text, false, false), from, to, false)
	return part
}

// Fragment is like String for a text that was cut from a longer one. It also replaces the end of a
// secret at the start of the text, and the start of a secret at its end, unless they are very short.
func (r *Redactor) Fragment(text string) string {
	part, _ := replace(text, r.find(text, true, true), 0, len(text), false)
	return part
}

// replace returns text[from:to] with Mask for each run of hidden bytes. The flag says whether the byte
// before the part has been masked already. The result says the same of the part's last byte.
func replace(text string, hidden []bool, from, to int, masking bool) (string, bool) {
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
// The flags say whether the text may start or end within a secret.
func (r *Redactor) find(text string, cutStart, cutEnd bool) (hidden []bool) {
	if r == nil {
		return nil
	}
	mark := func(from, to int) {
		if hidden == nil {
			hidden = make([]bool, len(text))
		}
		for i := from; i < to; i++ {
			hidden[i] = true
		}
	}
	for _, p := range r.patterns {
		for n := min(len(p)-1, len(text)); n >= shortBytes && (cutStart || cutEnd); n-- {
			if cutStart && text[:n] == p[len(p)-n:] {
				mark(0, n)
			}
			if cutEnd && text[len(text)-n:] == p[:n] {
				mark(len(text)-n, len(text))
			}
		}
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
			mark(max(marked, start), end)
			marked = end
		}
	}
	return hidden
}

// Writer returns a writer that passes its input to w without the secrets, however the input is split.
// It passes complete lines at once, and holds back the end of an incomplete line. Close writes that
// rest, and does not close w. The stream counts as a [Redactor.Fragment], because logs are cut when
// they are rotated.
func (r *Redactor) Writer(w io.Writer) io.WriteCloser { return &writer{r: r, out: w} }

type writer struct {
	r       *Redactor
	out     io.Writer
	buf     []byte // at most twice the margin between calls
	done    int    // buf[:done] has been written, and is kept as the margin
	masking bool   // the last byte that was written belongs to a secret
}

func (w *writer) Write(p []byte) (int, error) {
	w.buf = append(w.buf, p...)
	if err := w.flush(max(bytes.LastIndexByte(w.buf, '\n')+1, len(w.buf)-w.r.Margin()), false); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (w *writer) Close() error { return w.flush(len(w.buf), true) }

// flush writes the buffer up to an offset.
func (w *writer) flush(to int, last bool) error {
	if to <= w.done {
		return nil
	}
	text := string(w.buf)
	part, masking := replace(text, w.r.find(text, w.done < w.r.Margin(), last), w.done, to, w.masking)
	w.done, w.masking = min(to, w.r.Margin()), masking
	w.buf = append(w.buf[:0], w.buf[to-w.done:]...)
	_, err := io.WriteString(w.out, part)
	return err
}

// Handler returns a handler that removes the known secrets from each record's message and from its
// attributes that hold text, and passes the record to next.
func (k *Known) Handler(next slog.Handler) slog.Handler { return handler{next, k} }

type handler struct {
	slog.Handler
	known *Known
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.known}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.known}
}

func (h handler) Handle(ctx context.Context, in slog.Record) error {
	r := h.known.Redactor()
	if r == nil {
		return h.Handler.Handle(ctx, in)
	}
	out := slog.NewRecord(in.Time, in.Level, r.String(in.Message), in.PC)
	in.Attrs(func(a slog.Attr) bool {
		if v := a.Value.Resolve(); v.Kind() == slog.KindString || v.Kind() == slog.KindAny || v.Kind() == slog.KindGroup {
			if text := r.String(v.String()); text != v.String() {
				a.Value = slog.StringValue(text)
			}
		}
		out.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, out)
}
