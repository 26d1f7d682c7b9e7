// Starlingd is the robot's daemon. It runs one member of a swarm, and links no command-line
// framework, terminal UI or web page. It reads a configuration file and serves its status on a Unix
// socket; see the command starling.
//
//	starlingd --config /etc/starling/agent.yaml
//	starlingd --config FILE --check [--print]
//	starlingd --config FILE --freeze-service
//	starlingd --version
//
// The environment can override every scalar key of the file, as in STARLING_LISTEN_GOSSIP=:7950. On
// SIGTERM or SIGINT, starlingd leaves the swarm gracefully and exits, while the robot's programs
// keep running. A second signal ends it immediately.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"syscall"

	"github.com/starling-swarm/starling/cmd/internal/plain"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
)

// failPointEnv names the step of an update at which the process stops itself, for
// crash tests.
const failPointEnv = "STARLING_FAILPOINT"

func main() { os.Exit(run(os.Args[1:], os.Environ(), os.Stdout, os.Stderr)) }

// run is main with explicit inputs and outputs. It returns the exit code.
func run(args, env []string, stdout, stderr io.Writer) int {
	err := start(args, env, stdout, stderr)
	switch {
	case err == nil, errors.Is(err, flag.ErrHelp):
		return 0
	case errors.Is(err, errFlags):
		return api.Usage.Info().Exit
	}
	p := api.ProblemOf(err)
	fmt.Fprintf(stderr, "starlingd: %s\n", plain.Lines(p.Reason))
	if p.Next != "" {
		fmt.Fprintf(stderr, "hint: %s\n", plain.Lines(p.Next))
	}
	return p.Code.Info().Exit
}

// errFlags means that a usage error has already been printed.
var errFlags = errors.New("starlingd: invalid flags")

func start(args, env []string, stdout, stderr io.Writer) error {
	flags := flag.NewFlagSet("starlingd", flag.ContinueOnError)
	flags.SetOutput(stderr)
	var file string
	flags.Func("config", "read the configuration from `FILE`", func(path string) error {
		if file != "" && file != path { // not an error, so that existing units keep starting
			fmt.Fprintf(stderr, "starlingd: warning: --config is given more than once: %q replaces %q\n", path, file)
		}
		file = path
		return nil
	})
	check := flags.Bool("check", false, "validate the configuration and exit")
	show := flags.Bool("print", false, "like --check, but also print the effective settings, with secrets redacted")
	freezeService := flags.Bool("freeze-service", false, "run the freeze service instead of the node; it receives \"starling freeze\"\neven if the node is down (a freeze stops updates and is not a safety function)")
	startedBy := flags.String("started-by", "", "internal: `PATH` of the installed starlingd, set when it starts a release of\nthe component \"agent\"")
	version := flags.Bool("version", false, "print the version and exit")
	flags.Usage = func() { usage(stderr, flags) }
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return err
		}
		return errFlags
	}
	if flags.NArg() > 0 {
		fmt.Fprintf(stderr, "starlingd: unexpected argument %q\n", flags.Arg(0))
		flags.Usage()
		return errFlags
	}
	if *version {
		_, err := fmt.Fprintln(stdout, describe())
		return err
	}
	if *check || *show {
		return hintConfigFlag(file, checkConfig(file, env, *startedBy != "", *show, stdout, stderr))
	}
	if *freezeService {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
		defer stop()
		return hintConfigFlag(file, daemon.ServeFreeze(ctx, file, env, stderr))
	}
	return hintConfigFlag(file, runDaemon(file, *startedBy, env, stderr))
}

// hintConfigFlag changes the hint of a configuration error to suggest --config. It does so only if
// the user named no configuration file.
func hintConfigFlag(file string, err error) error {
	if file != "" || !errors.Is(err, config.ErrConfig) {
		return err
	}
	p := api.ProblemOf(err)
	return &api.Problem{Schema: p.Schema, Code: p.Code, Reason: p.Reason, Next: "pass the configuration file with --config /etc/starling/robot.yaml; to check on the installed service instead, run: starling status"}
}

// checkConfig implements --check, which validates a configuration file. If selfUpdate is true, the
// check is more lenient and accepts every file with which the daemon can start. If show is true,
// the settings are printed to stdout and all other output goes to stderr.
func checkConfig(file string, env []string, selfUpdate, show bool, stdout, stderr io.Writer) error {
	check := config.Check
	if selfUpdate {
		check = config.CheckRunnable
	}
	if abs, err := filepath.Abs(file); err == nil && show && file != "" {
		file = abs // so that the printed paths are valid wherever the output is saved
	}
	c, notes, err := check(file, env)
	if show && c != nil {
		text, printErr := c.Print()
		if printErr == nil {
			_, printErr = stdout.Write(text)
		}
		err, stdout = errors.Join(err, printErr), stderr
	}
	if err != nil {
		return err
	}
	return report(c, notes, stdout)
}

// report checks a configuration with daemon.Check, and prints all notes and the verdict.
func report(c *config.Config, notes []string, stdout io.Writer) error {
	more, err := daemon.Check(c)
	if err != nil {
		return err
	}
	for _, line := range append(append(notes, more...), "the configuration is valid") {
		if _, err := fmt.Fprintln(stdout, plain.Lines(line)); err != nil {
			return err
		}
	}
	return nil
}

func runDaemon(file, startedBy string, env []string, stderr io.Writer) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	context.AfterFunc(ctx, stop) // restores the default handler for a second signal
	end := func() {}
	err := daemon.KeepAgent(ctx, file, startedBy, env, stderr, func(c *config.Config, log *slog.Logger) (daemon.Options, error) {
		log.Info("starling starts", "version", describe(), "dir", c.Dir)
		end = func() { log.Info("starling ends") }
		return daemon.Options{FailPoint: daemon.FailPoint(os.Getenv(failPointEnv), stderr)}, nil
	})
	if err == nil {
		end()
	}
	return err
}

func usage(w io.Writer, flags *flag.FlagSet) {
	fmt.Fprint(w, "usage: starlingd --config FILE [--check [--print]]\n\n"+
		"Run a Starling node. The node joins a swarm, downloads releases from other\n"+
		"members, installs them, and rolls back a release that fails its health checks.\n"+
		"The robot's programs keep running when starlingd exits.\n\nflags:\n")
	flags.PrintDefaults()
	fmt.Fprint(w, "\nexit codes:\n")
	for _, c := range api.Codes() {
		fmt.Fprintf(w, "  %3d  %s\n", c.Exit, c.Meaning)
	}
}

// packageVersion is set at link time by package builds.
var packageVersion string

// describe returns a line such as "starlingd v1.2.3 (abcdef012345) go1.27.5 linux/arm64".
func describe() string {
	version, commit := "(devel)", ""
	if info, ok := debug.ReadBuildInfo(); ok {
		version = info.Main.Version
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				commit = " (" + s.Value[:min(len(s.Value), 12)] + ")"
			}
		}
	}
	return fmt.Sprintf("starlingd %s%s %s %s/%s", cmp.Or(packageVersion, version), commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
