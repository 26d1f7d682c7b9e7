package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
)

// A benchCase is one experiment, which prints its results as a table.
type benchCase struct {
	name, about string
	run         func(b *bench, ctx context.Context) error
}

// errSkip is wrapped by errors that explain why a case cannot run on this machine.
var errSkip = errors.New("not possible on this machine")

// runLimit is the timeout for one run.
const runLimit = 5 * time.Minute

const mib = 1 << 20

var cases []benchCase

func init() { // a package-level initializer would cause an initialization cycle
	cases = []benchCase{
		{"uplinks-4", "128 MiB from one seed to 4 robots, every uplink 16 MiB/s", race(128, 4, 16*mib)},
		{"uplinks-12", "64 MiB from one seed to 12 robots, every uplink 8 MiB/s", race(64, 12, 8*mib)},
		{"unlimited", "256 MiB from one seed to 4 robots, loopback, no limit", race(256, 4, 0)},
		{"memory", "1 GiB from one seed to 1 robot, loopback, no limit, to measure peak memory", race(1024, 1, 0)},
		{"bulk", "full nodes, 128 MiB to 6 robots over links of 2 MiB/s that gossip and Raft share", (*bench).bulk},
		{"rollout-4", "full nodes, timed from the ship command, 32 MiB to 4 robots, every uplink 20 Mbit/s", rollouts(32, 4, 20)},
		{"rollout-12", "full nodes, 32 MiB to 12 robots, every uplink 20 Mbit/s", rollouts(32, 12, 20)},
		{"rollout-12-slow", "full nodes, 32 MiB to 12 robots at 10 Mbit/s, for machines that are CPU-bound at 20 Mbit/s", rollouts(32, 12, 10)},
		{"rollout-4-fast", "full nodes, 128 MiB to 4 robots, every uplink 100 Mbit/s", rollouts(128, 4, 100)},
		{"change", "one changed line in Go's source tree, to 4 robots, beside rsync and ostree", smallChange(0, 0)},
		{"change-bytes", "the same with ten times the bytes", smallChange(1100, 0)},
		{"change-files", "the same with ten times the files", smallChange(0, 103_000)},
		{"forecast", "rollouts of full nodes, compared with netsim's predictions", (*bench).forecasts},
		{"delta", "download size for a robot that has the previous version", (*bench).deltas},
	}
	cases = append(cases, badLinkCases()...)
}

// race returns a benchmark case that compares the file distribution systems. The case repeats the
// measurement several times. In each repetition, every system distributes an image of sizeMiB once
// to the given number of downloaders.
func race(sizeMiB, fetchers int, uplink int64) func(*bench, context.Context) error {
	return func(b *bench, ctx context.Context) error {
		im, err := b.image(max(1, sizeMiB/b.scale))
		if err != nil {
			return err
		}
		var setups []setup
		for _, s := range b.systems(b.picked, uplink > 0) {
			setups = append(setups, setup{system: s, image: im, fetchers: fetchers, uplink: uplink, own: b.own})
		}
		if uplink > 0 && !b.own {
			if err := canUseNetns(); err != nil {
				return fmt.Errorf("%w: %w; use -own to run without kernel rate limits", errSkip, err)
			}
		}
		return b.takeTurns(ctx, setups)
	}
}

// takeTurns measures the systems one after another, repeats that sequence several times, and prints
// the median results of each system.
func (b *bench) takeTurns(ctx context.Context, setups []setup) error {
	runs := make([][]result, len(setups))
	loads := make([]string, len(setups))
	for range b.rounds {
		for i, s := range setups {
			r, err := b.once(ctx, s)
			if err != nil {
				return fmt.Errorf("%s: %w", s.system.name, err)
			}
			runs[i], loads[i] = append(runs[i], r), load()
		}
	}
	return b.printRace(setups, runs, loads)
}

// once measures one setup, with runLimit as the timeout.
func (b *bench) once(ctx context.Context, s setup) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	if s.system.wholeNodes() {
		return b.measureNodes(ctx, s)
	}
	return b.measure(ctx, s)
}

// systems returns the systems that are named in picked and can run on this machine. It prints the
// reason for each named system that it skips. If picked is empty, all systems are considered,
// except for the plain servers, whose congestion control may need root.
func (b *bench) systems(picked []string, limited bool) []system {
	var out []system
	for _, s := range systems {
		if (len(picked) > 0 || s.congestion != "") && !slices.Contains(picked, s.name) {
			continue
		}
		why := s.missing()
		if why == "" && limited && b.own && !s.ownLimit {
			why = "the harness cannot set a rate limit in this system"
		}
		if why != "" {
			fmt.Fprintf(b.out, "  %s skipped: %s\n", s.name, why)
			continue
		}
		out = append(out, s)
	}
	return out
}

func (b *bench) printRace(setups []setup, runs [][]result, loads []string) error {
	var t table
	t.add("system", "time", "x bound", "seed x", "seed wire x", "dup %", "CPU s/GiB", "command CPU", "peak MiB", "busy %", "times of all rounds", "load")
	for i, s := range setups {
		m := medians(runs[i])
		times := ""
		for _, r := range runs[i] {
			times += fmt.Sprintf("%.2f ", r.seconds)
		}
		busy := 100 * m.cpuPerGiB * s.delivered() / (1 << 30) / m.seconds / float64(runtime.NumCPU())
		t.add(s.system.name, number(m.seconds, 2)+" s", number(m.ratio, 3), number(m.seedTimes, 3), number(m.wire, 3),
			number(m.duplicates, 2), number(m.cpuPerGiB, 2), number(m.commandPerGiB, 2), number(m.peakRSS, 0), number(busy, 0), times, loads[i])
	}
	return t.print(b.out)
}

// A system is one tool for distributing a file to a swarm.
type system struct {
	name   string
	pkg    string   // the member's package below peers/, built on demand
	script string   // alternatively, a script for /usr/bin/python3
	needs  []string // commands and, for scripts, modules that must be installed
	// ownLimit is true if the system can limit its own uplink as accurately as the kernel, so that
	// rate-limited cases can run without root.
	ownLimit bool
	// congestion is the TCP congestion control of a plain server, and empty for other systems.
	congestion string
}

var systems = []system{
	{name: "starling", pkg: "starling", ownLimit: true},
	{name: "torrent", pkg: "torrent", ownLimit: true},
	{name: "libtorrent", script: "rasterbar/member.py", needs: []string{"libtorrent"}},
	{name: "aria2", pkg: "aria2", needs: []string{"aria2c"}},
	{name: serverCubic, pkg: "server", congestion: "cubic"},
	{name: serverBBR, pkg: "server", congestion: "bbr"},
}

// The plain servers send one TCP copy per robot from the laptop.
const serverCubic, serverBBR = "server-cubic", "server-bbr"

func find(name string) (system, error) {
	for _, s := range systems {
		if s.name == name {
			return s, nil
		}
	}
	return system{}, fmt.Errorf("unknown system %q", name)
}

// python is the distribution's interpreter, which can import the distribution's Python packages.
const python = "/usr/bin/python3"

// missing names a dependency of the system that is not installed. It returns "" if all are
// installed.
func (s system) missing() string {
	for _, need := range s.needs {
		if s.script != "" {
			if exec.Command(python, "-c", "import "+need).Run() != nil {
				return "python3-" + need + " is not installed"
			}
		} else if _, err := exec.LookPath(need); err != nil {
			return need + " is not installed"
		}
	}
	return ""
}

// argv returns the command that runs a member. Each system has its own member program, so that its
// measurements do not include the libraries of other systems.
func (b *bench) argv(ctx context.Context, s system) ([]string, error) {
	if s.script != "" {
		path, err := filepath.Abs(filepath.Join("peers", s.script))
		return []string{python, path}, err
	}
	member, err := b.program(ctx, "member-"+s.pkg, ".", "./peers/"+s.pkg)
	return []string{member}, err
}

// repository is the root of Starling's module, seen from the benchmark's directory.
const repository = "../.."

// program returns the path of the named program in b.bin. If the program is missing, it is first
// built from package pkg of the module in dir.
func (b *bench) program(ctx context.Context, name, dir, pkg string, flags ...string) (string, error) {
	path := filepath.Join(b.bin, name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	return path, goBuild(ctx, path, dir, pkg, flags...)
}

// goBuild builds package pkg of the module in dir, and writes the program to path.
func goBuild(ctx context.Context, path, dir, pkg string, flags ...string) error {
	build := exec.CommandContext(ctx, "go", slices.Concat([]string{"build", "-o", path}, flags, []string{pkg})...)
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if text, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s (the benchmark must run in artifacts/bench): %w\n%s", pkg, err, text)
	}
	return nil
}

// overlay returns the flag of "go build" that gives a file of the repository another text.
func (b *bench) overlay(file, text string) (flag string, err error) {
	original, err := filepath.Abs(filepath.Join(repository, file))
	edited, list := filepath.Join(b.dir, filepath.Base(file)), filepath.Join(b.dir, "overlay.json")
	return "-overlay=" + list, errors.Join(err, os.WriteFile(edited, []byte(text), 0o600),
		os.WriteFile(list, fmt.Appendf(nil, `{"Replace": {%q: %q}}`, original, edited), 0o600))
}

// median returns the median of values, or NaN if any value is NaN.
func median(values []float64) float64 {
	s := slices.Clone(values)
	slices.Sort(s) // NaN first
	if len(s) == 0 || math.IsNaN(s[0]) {
		return math.NaN()
	}
	if n := len(s); n%2 == 0 {
		return (s[n/2-1] + s[n/2]) / 2
	}
	return s[len(s)/2]
}

// medianOf returns the median of one measurement over several runs.
func medianOf[R any](runs []R, figure func(R) float64) float64 {
	return median(lists.Map(runs, figure))
}

// medians returns the median of each measurement over several runs.
func medians(runs []result) result {
	of := func(figure func(result) float64) float64 { return medianOf(runs, figure) }
	return result{
		seconds:       of(func(r result) float64 { return r.seconds }),
		ratio:         of(func(r result) float64 { return r.ratio }),
		seedTimes:     of(func(r result) float64 { return r.seedTimes }),
		duplicates:    of(func(r result) float64 { return r.duplicates }),
		wire:          of(func(r result) float64 { return r.wire }),
		cpuPerGiB:     of(func(r result) float64 { return r.cpuPerGiB }),
		commandPerGiB: of(func(r result) float64 { return r.commandPerGiB }),
		peakRSS:       of(func(r result) float64 { return r.peakRSS }),
	}
}

// number formats v with the given number of decimals. It returns a dash for NaN.
func number(v float64, decimals int) string {
	if math.IsNaN(v) {
		return "-"
	}
	return fmt.Sprintf("%.*f", decimals, v)
}

// A table is a header row and data rows, printed in aligned columns.
type table struct{ rows [][]string }

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

func (t *table) print(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, r := range t.rows {
		fmt.Fprintln(tw, "  "+strings.Join(r, "\t"))
	}
	return tw.Flush()
}

// load returns the machine's one-minute load average.
func load() string {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "?"
	}
	first, _, _ := strings.Cut(string(b), " ")
	return first
}

func (b *bench) say(format string, args ...any) { fmt.Fprintf(b.out, "  "+format+"\n", args...) }
