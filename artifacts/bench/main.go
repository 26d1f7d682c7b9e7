// Command bench compares Starling's image exchange with alternative tools. All systems transfer the
// same file over the same links to the same disk, alternating within one run.
//
//	go run .                        every case, with the systems that are installed
//	go run . -n 5 uplinks-4         one case, medians of five rounds
//	go run . -systems starling,torrent -scale 8 unlimited
//	go run . 'link-*'               whole nodes on links with delay, loss and fades
//	go run . -list
//
// Each member of a swarm is a separate process, so that its CPU time and memory can be measured.
// README.md explains the results.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/store"
)

// A bench runs cases.
type bench struct {
	stripes []byte // see settle
	dir     string // root directory of all temporary files
	out     io.Writer
	rounds  int
	scale   int // divisor for all image sizes
	own     bool
	picked  []string // names of the selected systems; empty selects all
	images  map[int]*image
	// older and newer are two versions of a tree for the case "delta". If they are empty, the
	// harness generates its own pairs.
	older, newer string
	// command is the path of another build of the starling command, for comparing whole nodes. It
	// may be empty.
	command string
	// bin holds the programs that the cases run. Missing programs are built.
	bin string
	// limit is the timeout for a transfer on a bad link.
	limit time.Duration
	// seed is the emulator's seed in the first round; each further round adds one.
	seed uint64
	// only restricts the case "forecast" to the rollout with this name. Empty runs all of them.
	only string
	// rtoMax lets whole nodes use TCP_RTO_MAX_MS.
	rtoMax bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func command(ctx context.Context, args []string, out io.Writer) error {
	b := &bench{out: out, images: map[int]*image{}}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.IntVar(&b.rounds, "n", 3, "number of rounds; each round runs every system once")
	flags.IntVar(&b.scale, "scale", 1, "divide all image sizes by this factor, for quick runs")
	flags.BoolVar(&b.own, "own", false, "use each system's own rate limit instead of the kernel's; skip systems that have none")
	names := flags.String("systems", "", "comma-separated systems to compare, such as nodes,aria2 (default depends on the case)")
	dir := flags.String("dir", "", "directory for images and disks (default the system's temporary directory)")
	flags.StringVar(&b.older, "old", "", "directory with the old version of your own software, for the case delta")
	flags.StringVar(&b.newer, "new", "", "directory with the new version, for the case delta")
	flags.StringVar(&b.command, "command", "", "another build of the starling command, to compare with this build in the cases rollout-* and those on emulated links")
	flags.StringVar(&b.bin, "bin", "", "a directory that keeps built programs between runs; programs found there are not rebuilt")
	flags.DurationVar(&b.limit, "limit", runLimit, "stop a transfer on a bad link after this time, and report the share it reached")
	flags.Uint64Var(&b.seed, "seed", 1, "seed of the link emulator in the first round")
	flags.StringVar(&b.only, "only", "", "run only the rollout with this name in the case forecast")
	flags.BoolVar(&b.rtoMax, "rtomax", false, "let whole nodes cap TCP's backoff, which needs Linux 6.15")
	list := flags.Bool("list", false, "list the cases")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *list {
		for _, c := range cases {
			fmt.Fprintf(out, "%-23s %s\n", c.name, c.about)
		}
		return nil
	}
	if *names != "" {
		b.picked = strings.Split(*names, ",")
	}
	for _, name := range b.picked {
		if _, err := find(name); err != nil && name != nodes.name {
			return err
		}
	}
	if b.rounds < 1 || b.scale < 1 || b.limit <= 0 {
		return errors.New("-n, -scale and -limit must be above zero")
	}
	return b.run(ctx, *dir, flags.Args())
}

// run runs the named benchmark cases. If names is empty, it runs all cases.
func (b *bench) run(ctx context.Context, dir string, names []string) (err error) {
	chosen, err := choose(names)
	if err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp(dir, "starling-bench-"); err != nil {
		return err
	}
	if b.dir, err = filepath.Abs(b.dir); err != nil { // some measured commands run in another directory
		return err
	}
	defer func() { err = errors.Join(err, store.Remove(b.dir)) }()
	if b.bin, err = filepath.Abs(cmp.Or(b.bin, filepath.Join(b.dir, "bin"))); err != nil {
		return err
	}
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease") // only for the heading
	fmt.Fprintf(b.out, "%s %s/%s %s, %d processors, %s\n", runtime.Version(), runtime.GOOS, runtime.GOARCH, strings.TrimSpace(string(kernel)), runtime.NumCPU(), time.Now().UTC().Format(time.DateTime))
	for _, c := range chosen {
		fmt.Fprintf(b.out, "\n%s: %s (load %s)\n", c.name, c.about, load())
		switch err := c.run(b, ctx); {
		case errors.Is(err, errSkip):
			fmt.Fprintln(b.out, "  skipped:", err)
		case err != nil:
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

// choose returns the cases that match these names or patterns, such as link-*.
func choose(names []string) ([]benchCase, error) {
	if len(names) == 0 {
		return cases, nil
	}
	var out []benchCase
	for _, n := range names {
		found := false
		for _, c := range cases {
			match, err := path.Match(n, c.name)
			if err != nil {
				return nil, fmt.Errorf("case %q: %w", n, err)
			}
			if match {
				out, found = append(out, c), true
			}
		}
		if !found {
			return nil, fmt.Errorf("unknown case %q; to list the cases, use -list", n)
		}
	}
	return out, nil
}
