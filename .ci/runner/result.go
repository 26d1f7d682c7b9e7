package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

const (
	tailBytes = 16 << 10
	tailLines = 30
)

type outcome string

const (
	passed      outcome = "passed"
	failed      outcome = "FAILED"
	skipped     outcome = "skipped" // the step cannot run on this machine
	interrupted outcome = "INTERRUPTED"
)

// A result describes one run of a step.
type result struct {
	name    string
	outcome outcome
	seconds int
	commit  string
	note    string
	tail    tail
}

// A tail keeps the last tailBytes of a step's output.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-tailBytes):]
	return len(p), nil
}

// lines returns the last n lines.
func (t tail) lines(n int) string {
	lines := strings.Split(strings.TrimSpace(string(t)), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// printResults prints the table. Later steps may have printed a lot, so it first repeats the end of
// each failed step's output.
func printResults(out io.Writer, results []result) error {
	var again []string
	count := map[outcome]int{}
	for _, r := range results {
		count[r.outcome]++
		if r.outcome == failed && len(results) > 1 {
			fmt.Fprintf(out, "\n== the last output of %s\n%s\n", r.name, r.tail.lines(tailLines))
		}
		if r.outcome == failed || r.outcome == interrupted {
			again = append(again, r.name)
		}
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nSTEP\tRESULT\tSECONDS\tCOMMIT\tNOTE")
	for _, r := range results {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\n", r.name, r.outcome, r.seconds, r.commit, r.note)
	}
	fmt.Fprintf(w, "\n%d passed, %d failed, %d skipped, %d interrupted\n", count[passed], count[failed], count[skipped], count[interrupted])
	if len(again) > 0 {
		fmt.Fprintln(w, "To repeat them: bash .ci/run", strings.Join(again, " "))
	}
	return w.Flush()
}
