package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
)

// terminal is where somebody can be asked, if anywhere.
func (c *cli) terminal() (*os.File, bool) {
	f, ok := c.in.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

// prompt asks at the terminal f and reads the answer. Whoever interrupts the command ends
// it there, and gets the terminal back as it was.
func (c *cli) prompt(f *os.File, question string, read func() ([]byte, error)) ([]byte, error) {
	was, err := term.GetState(int(f.Fd()))
	if err != nil {
		return nil, fmt.Errorf("ask at the terminal: %w", err)
	}
	defer c.time.pause()()
	fmt.Fprint(c.err, plain.Lines(question))
	type answer struct {
		text []byte
		err  error
	}
	answered := make(chan answer, 1)
	go func() { // after an interrupt it ends with the process: nothing else ends the read
		text, err := read()
		answered <- answer{text, err}
	}()
	select {
	case a := <-answered:
		return a.text, a.err
	case <-c.signal.Done():
		fmt.Fprintln(c.err)
		if err := term.Restore(int(f.Fd()), was); err != nil {
			return nil, fmt.Errorf("give the terminal back: %w; type: stty sane", err)
		}
		return nil, notDone()
	}
}

// notDone is the end of a command whose question nobody has said yes to.
func notDone() error { return problem(api.Interrupted, "", "nothing was done") }

// errNobodyToAsk says that a passphrase is needed, and none was given.
var errNobodyToAsk = problem(api.Usage, "set STARLING_PASSPHRASE, or name a file with --passphrase-file", "the keys are sealed under a passphrase, and there is no terminal to ask on")

// ask reads a passphrase from the terminal.
func (c *cli) ask(prompt string) ([]byte, error) {
	f, ok := c.terminal()
	if !ok {
		return nil, errNobodyToAsk
	}
	p, err := c.prompt(f, prompt+": ", func() ([]byte, error) {
		p, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(c.err)
		return p, err
	})
	if errors.Is(err, io.EOF) {
		return nil, notDone()
	}
	return p, err
}

// askLine asks for a word at a terminal. The empty answer is that of whoever cannot be asked,
// or does not want to be (--yes, --quiet, --json).
func (c *cli) askLine(question string) (string, error) {
	f, ok := c.terminal()
	if !ok || c.yes || c.quiet || c.json {
		return "", nil
	}
	return c.line(f, question)
}

// line reads one line; the end of input is the end of the line.
func (c *cli) line(f *os.File, question string) (string, error) {
	text, err := c.prompt(f, question, func() ([]byte, error) {
		text, err := bufio.NewReader(c.in).ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return text, err
	})
	return strings.TrimSpace(string(text)), err
}

// confirm asks a question that is answered by y, unless --yes was given.
func (c *cli) confirm(question string) error {
	if c.yes {
		return nil
	}
	f, ok := c.terminal()
	if !ok {
		return problem(api.Usage, "add --yes", "there is no terminal to ask on: %s", question)
	}
	answer, err := c.line(f, question+" [y/N] ")
	if err != nil {
		return err
	}
	if a := strings.ToLower(answer); a != "y" && a != "yes" {
		return notDone()
	}
	return nil
}
