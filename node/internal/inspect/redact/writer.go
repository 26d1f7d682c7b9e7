package redact

import (
	"bytes"
	"io"
)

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
