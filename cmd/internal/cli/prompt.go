package cli

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// Terminal returns standard input, and whether it is a terminal.
func (c *Env) Terminal() (*os.File, bool) {
	f, _ := c.In.(*os.File)
	return f, isTerminal(c.In)
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// prompt prints question and reads the answer from the terminal f. If the command is interrupted,
// prompt restores the terminal's state and returns an error.
func (c *Env) prompt(f *os.File, question string, read func() ([]byte, error)) ([]byte, error) {
	was, err := term.GetState(int(f.Fd()))
	if err != nil {
		return nil, fmt.Errorf("prompt on the terminal: %w", err)
	}
	defer c.time.pause()()
	fmt.Fprint(c.Err, plain.Lines(question))
	type answer struct {
		text []byte
		err  error
	}
	answered := make(chan answer, 1)
	go func() { // the read cannot be canceled; after an interrupt it ends with the process
		text, err := read()
		answered <- answer{text, err}
	}()
	select {
	case a := <-answered:
		return a.text, a.err
	case <-c.Signal.Done():
		fmt.Fprintln(c.Err)
		if err := term.Restore(int(f.Fd()), was); err != nil {
			return nil, fmt.Errorf("restore the terminal's settings: %w (to fix them, run: stty sane)", err)
		}
		return nil, problem.Declined()
	}
}

// maxTerminalLine is the number of bytes that Linux keeps of one line. It silently drops the rest.
const maxTerminalLine = 4095

// checkUncut returns an error with the hint next if the terminal may have cut a line.
func checkUncut(line []byte, next string) error {
	if len(line) < maxTerminalLine {
		return nil
	}
	return problem.New(api.Usage, next, "the input is too long for this prompt: the terminal keeps only %d bytes of a line", maxTerminalLine)
}

// ErrNoTerminal means that a passphrase is needed, but none was given and there is no terminal.
var ErrNoTerminal = problem.New(api.Usage, "set STARLING_PASSPHRASE, or use --passphrase-file", "cannot prompt for the passphrase of the keys: standard input is not a terminal")

// AskPassphrase reads a passphrase from the terminal.
func (c *Env) AskPassphrase(prompt string) ([]byte, error) {
	f, ok := c.Terminal()
	if !ok {
		return nil, ErrNoTerminal
	}
	p, err := c.prompt(f, prompt+": ", func() ([]byte, error) {
		p, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(c.Err)
		return p, cmp.Or(err, checkUncut(p, "set STARLING_PASSPHRASE, or use --passphrase-file"))
	})
	if errors.Is(err, io.EOF) {
		return nil, problem.Declined()
	}
	return p, err
}

// AskOptional prompts for a line of text. If there is no terminal, or if --yes, --quiet or --json
// is set, it returns "" without prompting.
func (c *Env) AskOptional(question string) (string, error) {
	f, ok := c.Terminal()
	if !ok || c.Yes || c.Quiet || c.JSON {
		return "", nil
	}
	return c.ReadLine(f, question)
}

// ReadLine prompts at the terminal f and reads one line. The end of the input ends the line.
func (c *Env) ReadLine(f *os.File, question string) (string, error) {
	text, err := c.prompt(f, question, func() ([]byte, error) {
		text, err := bufio.NewReader(c.In).ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return text, cmp.Or(err, checkUncut(text, "enter a shorter text"))
	})
	return strings.TrimSpace(string(text)), err
}

// Offer asks a yes-or-no question whose default is yes. The end of the input means no. Call it only if
// Attended is true.
func Offer(c *Env, question string) (bool, error) {
	f, _ := c.Terminal()
	line, err := c.prompt(f, question+" [Y/n] ", func() ([]byte, error) { return bufio.NewReader(f).ReadBytes('\n') })
	if c.Signal.Err() != nil {
		return false, err
	}
	return err == nil && strings.HasPrefix("yes", strings.ToLower(strings.TrimSpace(string(line)))), nil
}

// Confirm asks a yes-or-no question, followed by the swarm's name, and returns an error unless the
// answer is yes. If --yes is set, it returns nil without asking.
func (c *Env) Confirm(question string) error {
	if c.Yes {
		return nil
	}
	question += swarmSuffix(c)
	if c.Ask != nil {
		defer c.time.pause()()
		if !c.Ask(question) {
			return problem.Declined()
		}
		return nil
	}
	f, ok := c.Terminal()
	if !ok {
		return problem.New(api.Usage, "to confirm, add --yes", "cannot prompt for confirmation without a terminal: %s", question)
	}
	answer, err := c.ReadLine(f, question+" [y/N] ")
	if err != nil {
		return err
	}
	if a := strings.ToLower(answer); a != "y" && a != "yes" {
		return problem.Declined()
	}
	return nil
}

// ConfirmChange prints the lines that describe a change, and asks for confirmation.
func (c *Env) ConfirmChange(lines []string, question string) error {
	if !c.JSON {
		for _, l := range lines {
			c.Print("  %s", l)
		}
	}
	return c.Confirm(question)
}
