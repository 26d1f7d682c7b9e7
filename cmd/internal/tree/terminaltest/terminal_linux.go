package terminaltest

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"charm.land/cvt"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// waitTimeout limits how long a test waits for the expected screen.
const waitTimeout = time.Minute

// A Terminal is an emulated terminal that is closed when its test ends.
type Terminal struct {
	// TTY is the terminal device to use as a program's input and output.
	TTY *os.File

	t      *testing.T
	master *os.File
	was    unix.Termios

	mu       sync.Mutex
	emulator *cvt.Emulator
	written  []byte
}

// New creates a terminal, or skips the test if pseudo-terminals are unavailable.
func New(t *testing.T, width, height int) *Terminal {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Skipf("no pseudo terminals here: %v", err)
	}
	term := &Terminal{t: t, master: os.NewFile(uintptr(fd), "ptmx"), emulator: cvt.NewEmulator(width, height)}
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	term.TTY, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	term.was = term.modes()
	term.Resize(width, height)

	// Both copies end with an error when the terminal is closed.
	var drawing, answering sync.WaitGroup
	drawing.Go(func() { _, _ = io.Copy(screen{term}, term.master) })
	answering.Go(func() {
		_, _ = io.Copy(term.master, term.emulator)
		_, _ = io.Copy(io.Discard, term.emulator)
	})
	t.Cleanup(func() {
		term.TTY.Close()
		term.master.Close()
		drawing.Wait()
		term.emulator.InputPipe().(io.Closer).Close()
		answering.Wait()
	})
	return term
}

// A screen receives the program's output.
type screen struct{ *Terminal }

func (s screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written = append(s.written, p...)
	return s.emulator.Write(p)
}

func (term *Terminal) modes() unix.Termios {
	state, err := unix.IoctlGetTermios(int(term.TTY.Fd()), unix.TCGETS)
	require.NoError(term.t, err)
	return *state
}

// Resize changes the window size. The kernel then sends SIGWINCH to the foreground processes of
// this terminal.
func (term *Terminal) Resize(width, height int) {
	term.mu.Lock()
	term.emulator.Resize(width, height)
	term.mu.Unlock()
	require.NoError(term.t, unix.IoctlSetWinsize(int(term.TTY.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: uint16(width), Row: uint16(height)}))
}

// Type sends key presses, given as the bytes that the keys produce.
func (term *Terminal) Type(keys string) {
	_, err := term.master.WriteString(keys)
	require.NoError(term.t, err)
}

// Screen returns the visible text, without trailing spaces.
func (term *Terminal) Screen() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	lines := strings.Split(term.emulator.String(), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.TrimRight(strings.Join(lines, "\n"), "\n") + "\n"
}

// Written returns everything that the program has written to the terminal.
func (term *Terminal) Written() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return string(term.written)
}

// Until waits for a screen that satisfies the predicate, and returns it.
func (term *Terminal) Until(what string, so func(screen string) bool) string {
	term.t.Helper()
	look := time.NewTicker(2 * time.Millisecond)
	defer look.Stop()
	for late := time.Now().Add(waitTimeout); ; <-look.C {
		s := term.Screen()
		if so(s) {
			return s
		}
		if time.Now().After(late) {
			term.t.Fatalf("the screen never showed\n%s\nbut at last\n%s", what, s)
		}
	}
}

// Shows waits for a screen that matches a multi-line regular expression, and returns it.
func (term *Terminal) Shows(pattern string) string {
	term.t.Helper()
	return term.Until(pattern, regexp.MustCompile("(?m)"+pattern).MatchString)
}

// Restored fails the test unless the terminal is ready for a shell, with its original modes, the
// main screen and a visible cursor.
func (term *Terminal) Restored() {
	term.t.Helper()
	require.Equal(term.t, term.was, term.modes())
	term.Until("the main screen and a cursor", func(string) bool {
		term.mu.Lock()
		defer term.mu.Unlock()
		return !term.emulator.IsAltScreen() && !term.emulator.CursorHidden()
	})
}
