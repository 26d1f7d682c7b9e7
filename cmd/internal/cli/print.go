package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
)

// FormatDay formats the local date of t.
func FormatDay(t time.Time) string { return t.Local().Format(time.DateOnly) }

// DidYouMean returns a suggestion to append to an error, or "" if no name is similar.
func DidYouMean(name string, names []string) string {
	if near := human.Nearest(name, names); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}

// PrintJSON writes v as one JSON document.
func (c *Env) PrintJSON(v any) { printJSON(c, v, "  ") }

// PrintJSONLine writes v as one line of JSON, for streams.
func (c *Env) PrintJSONLine(v any) { printJSON(c, v, "") }

func printJSON(c *Env, v any, indent string) {
	e := json.NewEncoder(c.Out)
	e.SetIndent("", indent)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		plain.Fprintf(c.Err, "error: print JSON: %v\n", err)
	}
}

// Result prints v as JSON if --json is set. Otherwise it calls the function text, which prints the
// result for people.
func (c *Env) Result(v any, text func()) error {
	if c.JSON {
		c.PrintJSON(v)
	} else {
		text()
	}
	return nil
}

// Verdict is like Result, and makes the command exit with the given code unless ok is set.
func Verdict(c *Env, v any, ok bool, otherwise api.Code, text func()) error {
	if err := c.Result(v, text); err != nil || ok {
		return err
	}
	return problem.Outcome{Code: otherwise}
}

// Print writes a line to standard output. Like Hint, Warn, Note and Table, it escapes control
// characters in its arguments.
func (c *Env) Print(format string, args ...any) { plain.Fprintf(c.Out, format+"\n", args...) }

// Hint prints the suggested next step, unless --quiet or --json is set.
func (c *Env) Hint(format string, args ...any) {
	if !c.Quiet && !c.JSON && c.Ask == nil {
		plain.Fprintf(c.Out, "hint: %s\n", WithSwarm(c, plain.Sprintf(format, args...)))
	}
}

// WithSwarm adds --swarm to the laptop's commands in a hint, if they would otherwise act on another swarm.
func WithSwarm[S ~string](c *Env, hint S) S {
	h, err := c.Home()
	if err != nil || c.Swarm == "" {
		return hint
	}
	addFlag := strings.NewReplacer("sudo starling ", "sudo starling ", "starling ", "starling"+c.DirFlag(h)+" ")
	// any wording: it only looks for commands
	return S(hintClause.ReplaceAllStringFunc(string(hint), func(clause string) string {
		if strings.Contains(clause, "--swarm") { // any wording: likewise
			return clause
		}
		return addFlag.Replace(clause)
	}))
}

// hintClause matches a part of a hint that no command extends beyond.
var hintClause = regexp.MustCompile(`[^;"\n]+`)

// HintFor prints the next step of an explanation, unless no action is needed.
func (c *Env) HintFor(x *node.Explanation) {
	if x.NextStep() != "" {
		c.Hint("%s", x.Next)
	}
}

// Warn prints a warning to standard error, even if --quiet is set.
func (c *Env) Warn(format string, args ...any) {
	if c.Show != nil {
		c.Show(action.Block{Kind: action.Warning, Text: string(plain.Sprintf(format, args...))})
		return
	}
	plain.Fprintf(c.Err, "warning: "+format+"\n", args...)
}

// PrintWarning prints a warning as part of the result, on standard output.
func PrintWarning(c *Env, text string) {
	if c.Show != nil {
		c.Warn("%s", plain.Lines(text))
		return
	}
	c.Print("%s %s", c.Color(Yellow, "warning:"), plain.Lines(text))
}

// Note prints progress to standard error, unless --quiet is set.
func (c *Env) Note(format string, args ...any) {
	if !c.Quiet {
		plain.Fprintf(c.Err, format+"\n", args...)
	}
}

// Table prints rows in aligned columns. The first row is the header.
func (c *Env) Table(rows [][]string) {
	if c.Show != nil {
		c.Show(action.Block{Kind: action.Table, Rows: lists.Map(rows, func(r []string) []string { return lists.Map(r, human.Printable) })})
		return
	}
	var aligned strings.Builder
	w := tabwriter.NewWriter(&aligned, 0, 4, 3, ' ', 0)
	for _, r := range rows {
		fmt.Fprintln(w, strings.Join(lists.Map(r, human.Printable), "\t")) // an empty last cell needs its tab, or the column ends at this row
	}
	_ = w.Flush() // a strings.Builder never fails
	for line := range strings.Lines(aligned.String()) {
		fmt.Fprintln(c.Out, strings.TrimRight(line, " \n"))
	}
}

// PrintsToTerminal reports whether standard output is a terminal.
func (c *Env) PrintsToTerminal() bool { return isTerminal(c.Out) }

// Color colors text if the output is a terminal. The meaning must not depend on the color.
func (c *Env) Color(code, text string) plain.Safe {
	text = human.Printable(text)
	if c.NoColor || os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" || !c.PrintsToTerminal() {
		return plain.Safe(text)
	}
	return plain.Safe("\x1b[" + code + "m" + text + "\x1b[0m")
}

// The ANSI color codes for Color.
const (
	Red    = "31"
	Green  = "32"
	Yellow = "33"
)

// FormatPermille formats per mille as a percentage, such as "12.5%" for 125.
func FormatPermille(permille int) string {
	if permille%10 == 0 {
		return fmt.Sprintf("%d%%", permille/10)
	}
	return fmt.Sprintf("%d.%d%%", permille/10, permille%10)
}

// NameOf returns the name of a release for JSON output.
func NameOf(r *manifest.Release) node.ReleaseName {
	return node.ReleaseName{Component: r.Component, Version: r.Version, Counter: r.Counter, Digest: r.Digest()}
}

// OrDash returns s, or "-" if s is empty.
func OrDash(s string) string { return cmp.Or(s, "-") }

// Query calls the function question to send one request to the agent. If --json is set, Query
// prints the response as JSON. Otherwise it passes the response to the function say for printing.
func Query[T any](ctx context.Context, c *Env, question func(*api.Client, context.Context) (T, error), say func(T)) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	out, err := question(cl, ctx)
	if err != nil {
		return err
	}
	return c.Result(out, func() { say(out) })
}

// FormatCounts describes the progress of a rollout's robots. The text also names the node that
// observed the progress, and gives the age of the data.
func FormatCounts(n *node.RolloutCounts) string {
	if n == nil {
		return ""
	}
	robots := n.Robots - n.Apart
	if robots > 0 && (n.Heard == 0 || n.Unknown == robots) {
		return fmt.Sprintf("progress unknown: %s has not received reports from the robots yet", n.SeenBy)
	}
	text := fmt.Sprintf("%d of %s updated", n.Committed, human.Count(robots, "robot"))
	if n.Offline > 0 {
		text += fmt.Sprintf(" (%d of them offline, as last reported)", n.Offline)
	}
	for _, w := range []struct {
		n    int
		name string
	}{{n.Unknown, "not reported yet"}, {n.Apart, "excluded"}, {n.NotRunning, "installed but not running"}, {n.Switching, "updating"}, {n.Fetching, "downloading or ready"}, {n.Failed, "failed"}, {n.Deferred, "deferred"}} {
		if w.n > 0 {
			text += fmt.Sprintf(", %d %s", w.n, w.name)
		}
	}
	return text + fmt.Sprintf("; as seen by %s (%s, the oldest from %s ago)", n.SeenBy, human.Count(n.Heard, "report"), human.FormatAge(n.OldestSeconds))
}

// FormatWait describes a wait, with its expected end if it has one.
func FormatWait(w node.Wait, now time.Time) string {
	if !w.Ends.After(now) {
		return w.String()
	}
	return fmt.Sprintf("%s (in about %s)", w, FormatEstimate(w.Ends.Sub(now)))
}

// JoinIDs joins member IDs with spaces.
func JoinIDs(all []member.ID) string { return strings.Join(lists.Strings(all), " ") }

// FormatEstimate formats an estimated duration. For ten minutes or more, it omits the seconds.
func FormatEstimate(d time.Duration) string {
	if d >= 10*time.Minute {
		return human.FormatDuration(d.Round(time.Minute))
	}
	return human.FormatDuration(d.Round(time.Second))
}

// DescribeDeparture tells the operator whether the laptop may be switched off, and why.
func DescribeDeparture(d *node.Departure) string {
	if d.Safe {
		return "safe to switch off: " + d.Text
	}
	return "keep it on: " + d.Text
}
