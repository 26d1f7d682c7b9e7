package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"text/tabwriter"

	"golang.org/x/term"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
)

// printJSON writes v as one JSON document.
func (c *cli) printJSON(v any) {
	e := json.NewEncoder(c.out)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		plain.Fprintf(c.err, "error: print the answer: %v\n", err)
	}
}

// printLine writes v as one line of JSON, for streams.
func (c *cli) printLine(v any) {
	e := json.NewEncoder(c.out)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		plain.Fprintf(c.err, "error: print the answer: %v\n", err)
	}
}

// answer prints v with --json, else calls text.
func (c *cli) answer(v any, text func()) error {
	if c.json {
		c.printJSON(v)
	} else {
		text()
	}
	return nil
}

// say prints a line of text. Like next, note and table, it escapes control characters in its arguments.
func (c *cli) say(format string, args ...any) { plain.Fprintf(c.out, format+"\n", args...) }

// next prints what to do next, for people.
func (c *cli) next(format string, args ...any) {
	if !c.quiet && !c.json {
		plain.Fprintf(c.out, "→ "+format+"\n", args...)
	}
}

// note prints what goes on while a command works, apart from its answer.
func (c *cli) note(format string, args ...any) {
	if !c.quiet {
		plain.Fprintf(c.err, format+"\n", args...)
	}
}

// table prints rows in aligned columns; the first row is the head.
func (c *cli) table(rows [][]string) {
	w := tabwriter.NewWriter(c.out, 0, 4, 3, ' ', 0)
	for _, r := range rows {
		cells := make([]string, len(r))
		for i, cell := range r {
			cells[i] = human.Printable(cell)
		}
		fmt.Fprintln(w, strings.TrimRight(strings.Join(cells, "\t"), "\t"))
	}
	// Writing to memory and then to the terminal: an error shows when the process ends.
	_ = w.Flush()
}

// paint colours text on a terminal; the words never depend on it.
func (c *cli) paint(code, text string) plain.Safe {
	text = human.Printable(text)
	f, ok := c.out.(*os.File)
	if c.noColor || os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" || !ok || !term.IsTerminal(int(f.Fd())) {
		return plain.Safe(text)
	}
	return plain.Safe("\x1b[" + code + "m" + text + "\x1b[0m")
}

// The colours in use.
const (
	red    = "31"
	green  = "32"
	yellow = "33"
)

// age is a number of seconds for people: 14s, 3m, 2h, 5d.
func age(seconds int64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 2*3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 48*3600:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", seconds/86400)
}

// percent is 12.5 % of 125 per mille.
func percent(permille int) string {
	if permille%10 == 0 {
		return fmt.Sprintf("%d %%", permille/10)
	}
	return fmt.Sprintf("%d.%d %%", permille/10, permille%10)
}

// orDash is s, or a dash for nothing.
func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// ask puts one question to the agent and prints the answer: as JSON, or as say has it.
func ask[T any](ctx context.Context, c *cli, question func(*api.Client, context.Context) (T, error), say func(T)) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	out, err := question(cl, ctx)
	if err != nil {
		return err
	}
	return c.answer(out, func() { say(out) })
}
