package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// pastePause is the silence that ends a paste.
const pastePause = 200 * time.Millisecond

// AskSecret reads a value of one line twice from the terminal f, without showing it. The line may have
// any length, because the terminal's own line editing is off. AskSecret refuses a paste of several
// lines, since terminals change line breaks. It consumes the whole paste, so that the shell does not
// run the rest.
func AskSecret(c *Env, f *os.File, name string) (value []byte, err error) {
	fd := int(f.Fd())
	was, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return nil, fmt.Errorf("prompt on the terminal: %w", err)
	}
	mode := *was
	mode.Lflag = mode.Lflag&^(unix.ECHO|unix.ICANON|unix.IEXTEN) | unix.ISIG
	mode.Iflag |= unix.ICRNL
	mode.Cc[unix.VMIN], mode.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(fd, setTermios, &mode); err != nil {
		return nil, fmt.Errorf("prompt on the terminal: %w", err)
	}
	defer func() {
		if failed := unix.IoctlSetTermios(fd, setTermios, was); failed != nil && err == nil {
			err = fmt.Errorf("restore the terminal's settings: %w (to fix them, run: stty sane)", failed)
		}
	}()

	in := hiddenInput{f, was}
	ask := func(question string) (line, rest []byte, err error) {
		text, err := c.prompt(f, question+": ", func() ([]byte, error) {
			defer fmt.Fprintln(c.Err)
			return in.read()
		})
		if errors.Is(err, io.EOF) {
			err = problem.Declined()
		}
		line, rest, _ = bytes.Cut(text, []byte("\n"))
		return line, bytes.Trim(rest, "\n"), err
	}
	value, again, err := ask("Value of " + name)
	var rest []byte
	switch {
	case err != nil:
	case len(again) == 0:
		again, rest, err = ask("Repeat the value")
	case !bytes.Equal(value, again): // otherwise a script has typed both answers at once
		rest = again
	}
	switch fromFile := c.CommandLine + " < FILE"; {
	case err != nil:
		return nil, err
	case len(rest) > 0:
		return nil, problem.New(api.Usage, "save the value in a file, and run: "+fromFile, "the pasted value has several lines, which a prompt cannot read exactly; nothing was changed")
	case !bytes.Equal(value, again):
		return nil, problem.New(api.Usage, "run the command again; for a value of several lines, run: "+fromFile, "the values do not match; nothing was changed")
	}
	return value, nil
}

// A hiddenInput is a terminal whose echo and line editing are off.
type hiddenInput struct {
	f    *os.File
	keys *unix.Termios // the user's editing keys
}

// read returns a line, followed by any text that was pasted with it. The error is io.EOF after Ctrl-D
// on an empty line.
func (in hiddenInput) read() (text []byte, err error) {
	for key, ended := make([]byte, 1), false; ; {
		if ended {
			if more, err := in.pending(); !more {
				return text, err
			}
		}
		if _, err := io.ReadFull(in.f, key); err != nil {
			return nil, err
		}
		switch b := key[0]; {
		case b == in.keys.Cc[unix.VEOF]:
			if len(text) == 0 {
				return nil, io.EOF
			}
		case b == in.keys.Cc[unix.VERASE], b == '\b':
			_, size := utf8.DecodeLastRune(text)
			text = text[:len(text)-size]
		case b == in.keys.Cc[unix.VWERASE]:
			text = bytes.TrimRightFunc(bytes.TrimRight(text, " "), func(r rune) bool { return !unicode.IsSpace(r) })
		case b == in.keys.Cc[unix.VKILL]:
			text = nil
		default:
			text, ended = append(text, b), ended || b == '\n'
		}
	}
}

// pending reports whether input arrives within pastePause. It uses select, because macOS cannot poll a
// terminal.
func (in hiddenInput) pending() (bool, error) {
	for fd := int(in.f.Fd()); ; {
		var set unix.FdSet
		set.Set(fd)
		if n, err := unix.Select(fd+1, &set, nil, nil, new(unix.NsecToTimeval(int64(pastePause)))); !errors.Is(err, unix.EINTR) {
			return n > 0, err
		}
	}
}
