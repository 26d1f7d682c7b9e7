// Package cli is the environment that all starling commands share: streams, global flags, printing,
// prompts, exit codes, and the connection to the agent. Each group of commands is in a subpackage,
// and rootcmd assembles them.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/action"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/setup"
	"github.com/starling-swarm/starling/node/api"
)

// CallTimeout limits commands that are not Endless, unless --timeout is given.
const CallTimeout = 90 * time.Second

// An Env is the environment of one command: its streams, its global flags and its keys.
type Env struct {
	In          io.Reader
	Out, Err    io.Writer
	Signal      context.Context // canceled when the process is interrupted
	Machine     setup.Machine   // the system that join --service and adopt change
	Args        []string        // without the program's name
	CommandLine string          // the command line, quoted for hints

	Version         string // the package version; empty for other builds
	PrometheusRules string // the alerting rules that the program embeds

	// The global flags.
	Dir, Addr      string
	Swarm          string // see selectSwarm
	JSON           bool
	Quiet          bool
	Verbose        bool
	NoColor        bool
	Yes            bool
	Timeout        time.Duration
	PassphraseFile string // the file that holds the passphrase

	Signer string // see SignerFlag

	// Ask, if not nil, replaces the terminal for confirmations. The user then has no terminal, so hints are omitted.
	Ask func(question string) bool
	// Show, if not nil, lays out tables and warnings on the web page. Its user knows no files and no flags.
	Show func(action.Block)

	FlagWarnings []string // warnings about repeated flags

	client      *api.Client      // the connection to the agent; nil if there is none
	caughtUp    *api.Client      // the client whose node CatchUp has brought up to date
	socket      string           // the path that client connects to
	began       bool             // the arguments are valid, and the command has started
	time        *pausableTimeout // nil if the command has no time limit
	keys        *keystore.Store  // nil until it is needed
	mayOffer    bool             // the command needs the local node; see offerNode
	offered     bool             // offerNode has been called
	clockWarned bool             // the warning about the clock has been printed
}

// Execute runs the command that Args names, prints its error if it fails, and returns the exit code.
func (c *Env) Execute(ctx context.Context, root *cobra.Command) int {
	return c.finish(c.Run(ctx, root))
}

// Run runs the command that Args names.
func (c *Env) Run(ctx context.Context, root *cobra.Command) error {
	args := c.Args
	c.CommandLine = quoteCommandLine(args)
	defer func() { c.time.stop() }()
	defer Disconnect(c)
	root.SetArgs(args)
	root.SetIn(c.In)
	root.SetOut(c.Out)
	root.SetErr(c.Err)
	err := CheckDashes(root, args)
	if err == nil {
		if err = root.ExecuteContext(ctx); err != nil && !c.began {
			err = usageError(err, root, args)
		}
	}
	if err != nil && !c.began {
		c.JSON = c.JSON || slices.Contains(args, "--json") // the flags may not have been parsed
	}
	if err == nil {
		c.printExpiryWarnings(ctx)
	}
	return c.ExplainRevoked(ctx, err)
}

// quoteCommandLine returns the command line, quoted for a shell.
func quoteCommandLine(args []string) string {
	return strings.Join(append([]string{"starling"}, lists.Map(args, human.ShellQuote)...), " ")
}

// preRun runs after the arguments are parsed and before any command. It prints warnings about flags
// and starts the timeout.
func (c *Env) preRun(cmd *cobra.Command, _ []string) error {
	if c.Timeout < 0 {
		return fmt.Errorf("invalid --timeout %s: expected a positive duration", c.Timeout)
	}
	if err := selectSwarm(c); err != nil {
		return err
	}
	c.began, c.mayOffer = true, cmd.Annotations[NodeOptional] == "" && !strings.HasPrefix(cmd.Name(), cobra.ShellCompRequestCmd)
	for _, warning := range c.FlagWarnings {
		c.Warn("%s", warning)
	}
	limit := c.Timeout
	if limit == 0 && cmd.Annotations["endless"] == "" {
		limit = CallTimeout
	}
	if limit > 0 {
		c.time = withPausableTimeout(cmd.Context(), limit)
		cmd.SetContext(c.time)
	}
	return nil
}

// WithDefaultTimeout limits one step of an Endless command, unless --timeout already limits ctx.
func WithDefaultTimeout(ctx context.Context, c *Env, limit time.Duration) (context.Context, context.CancelFunc) {
	if c.Timeout != 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, limit)
}

// Endless is the annotation of commands that have no time limit by default.
var Endless = map[string]string{"endless": "yes"}

// HelpOrUnknown is the run function of a command that only groups subcommands. It prints help, or
// rejects an unknown subcommand.
func HelpOrUnknown(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	return UnknownCommand(cmd, args[0])
}

// UnknownCommand returns the error for an unknown subcommand, with a suggestion.
func UnknownCommand(cmd *cobra.Command, name string) error {
	next := cmp.Or(suggestCommand(cmd, name), cmd.CommandPath()+" --help")
	return &api.Problem{Schema: api.ProblemSchema, Code: api.Usage, Reason: fmt.Sprintf("unknown command %q for %q", name, cmd.CommandPath()), Next: next}
}

// usageError converts one of cobra's errors about arguments into a usage problem.
func usageError(err error, root *cobra.Command, args []string) error {
	cmd, _, findErr := root.Find(args)
	if findErr != nil {
		cmd = root
	}
	var name string
	// external text: cobra
	if _, err := fmt.Sscanf(cmp.Or(findErr, err).Error(), "unknown command %q", &name); err == nil && cmd.HasSubCommands() {
		return UnknownCommand(cmd, name)
	}
	text, _, _ := strings.Cut(err.Error(), "\n")
	// external text: cobra
	if strings.Contains(text, "arg(s)") { // the usage line is more helpful than a count of arguments
		text = "wrong number of arguments, usage: " + strings.TrimSuffix(cmd.UseLine(), " [flags]")
	}
	return &api.Problem{Schema: api.ProblemSchema, Code: api.Usage, Reason: text + suggestFlag(cmd, err), Next: cmd.CommandPath() + " --help"}
}

// Group returns a command that only groups others.
func Group(use, short string, sub ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short, RunE: HelpOrUnknown, Args: cobra.ArbitraryArgs}
	var examples []string
	for _, s := range sub {
		if first, _, _ := strings.Cut(s.Example, "\n"); first != "" && len(examples) < 3 {
			examples = append(examples, first)
		}
	}
	g.Example = strings.Join(examples, "\n")
	g.AddCommand(sub...)
	return g
}

// AddGlobalFlags defines the flags of all commands, and the hook that applies them.
func (c *Env) AddGlobalFlags(root *cobra.Command) {
	root.PersistentPreRunE = c.preRun
	f := root.PersistentFlags()
	f.StringVar(&c.Swarm, "swarm", "", "select a swarm of this laptop by `name` (default $STARLING_SWARM, the swarm set by \"swarm use\", or the only swarm)")
	f.StringVar(&c.Dir, "dir", "", "select a swarm by its `directory` (default $STARLING_HOME, which overrides the default of --swarm)")
	f.StringVar(&c.Addr, "addr", "", "the agent's `socket`, as unix:PATH (default node/api.sock in the swarm directory)")
	f.BoolVar(&c.JSON, "json", false, "print results and errors as JSON, with a stable schema")
	f.BoolVarP(&c.Quiet, "quiet", "q", false, "do not print hints or progress")
	f.BoolVarP(&c.Verbose, "verbose", "v", false, "print more detail, and progress without a terminal")
	f.Var((*human.Flag)(&c.Timeout), "timeout", "time out after this `duration` (default 90s, or no limit for commands that wait or watch)")
	f.BoolVarP(&c.Yes, "yes", "y", false, "do not prompt for confirmation")
	f.BoolVar(&c.NoColor, "no-color", false, "disable colors (also disabled by $NO_COLOR, or without a terminal)")
	f.StringVar(&c.PassphraseFile, "passphrase-file", "", "read the passphrase of the keys from this `file` (default $STARLING_PASSPHRASE, or prompt)")
}

// finish prints err, if any, and returns the exit code.
func (c *Env) finish(err error) int {
	if err == nil {
		return api.Done.Info().Exit
	}
	if o, ok := errors.AsType[problem.Outcome](err); ok {
		return o.Code.Info().Exit
	}
	if code, ok := errors.AsType[problem.ExitStatus](err); ok {
		return int(code)
	}
	p := problem.Display(c.ExplainUnreachable(problem.Of(err)))
	if c.JSON {
		c.PrintJSON(p)
		return p.Code.Info().Exit
	}
	fmt.Fprintf(c.Err, "error: %s\n", plain.Message(legacy.WithoutPackages(p.Reason)))
	if p.Next != "" {
		fmt.Fprintf(c.Err, "hint: %s\n", WithSwarm(c, plain.Message(p.Next)))
	}
	return p.Code.Info().Exit
}

// CheckDashes rejects a flag whose two hyphens were turned into a dash by a chat program or a word
// processor. It would otherwise be treated as a file name or another argument.
func CheckDashes(root *cobra.Command, args []string) error {
	cmd, _, err := root.Find(args)
	if err != nil {
		cmd = root
	}
	for _, a := range args {
		name := strings.TrimLeft(a, "-–—")
		dashes := a[:len(a)-len(name)]
		name, _, _ = strings.Cut(name, "=")
		if strings.Trim(dashes, "-") != "" && (cmd.Flags().Lookup(name) != nil || cmd.InheritedFlags().Lookup(name) != nil) {
			return problem.New(api.Usage, "use two hyphens: --"+name, "invalid flag %q: it starts with a typographic dash", a)
		}
	}
	return nil
}

// A pausableTimeout is a context with a timeout that can be suspended while the user answers a
// prompt.
type pausableTimeout struct {
	context.Context
	cancel  func()
	timer   *time.Timer
	limit   time.Duration
	expired atomic.Bool // the timer, not the parent, canceled the context
}

func withPausableTimeout(ctx context.Context, limit time.Duration) *pausableTimeout {
	a := &pausableTimeout{limit: limit}
	a.Context, a.cancel = context.WithCancel(ctx)
	a.timer = time.AfterFunc(limit, func() {
		a.expired.Store(true)
		a.cancel()
	})
	return a
}

// Err returns context.DeadlineExceeded if the timeout has expired.
func (a *pausableTimeout) Err() error {
	err := a.Context.Err()
	if err != nil && a.expired.Load() {
		return context.DeadlineExceeded
	}
	return err
}

// pause stops the timer. The returned function restarts it with the full duration.
func (a *pausableTimeout) pause() (resume func()) {
	if a == nil || !a.timer.Stop() {
		return func() {}
	}
	return func() { a.timer.Reset(a.limit) }
}

// stop releases the timer and the context.
func (a *pausableTimeout) stop() {
	if a != nil {
		a.timer.Stop()
		a.cancel()
	}
}
