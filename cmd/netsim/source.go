package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/netsim"
	"github.com/starling-swarm/starling/netsim/scenario"
)

// A source is a scenario and its origin.
type source struct {
	*scenario.Scenario
	name      string // the command-line argument: a path or a library name
	files     fs.FS  // the scenario's directory; nil for a library scenario
	generated bool   // drawn by "sweep --generate"
	sameName  bool   // another scenario in the same sweep has the same Name
}

// open reads a scenario from a file, or from the library if the file does not exist.
// It writes warnings to messages.
func open(name string, messages io.Writer) (source, error) {
	data, err := bounded.ReadFile(name, "a scenario", yamlfile.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		s, inLibrary := scenario.Open(name)
		if inLibrary != nil {
			return source{}, usagef("%s is neither a file nor a built-in scenario; to list the built-in scenarios, run: netsim ls", name)
		}
		return source{Scenario: s, name: name}, nil
	}
	if err != nil {
		return source{}, usageError{err}
	}
	s, err := scenario.Parse(name, data)
	if err != nil {
		return source{}, err
	}
	files := os.DirFS(filepath.Dir(name))
	traces, err := s.Traces(files)
	if errors.Is(err, scenario.ErrScenario) { // a missing trace is reported if it is needed
		return source{}, err
	}
	warnOfUnusedRows(s, traces, messages)
	return source{Scenario: s, name: name, files: files}, nil
}

// warnOfUnusedRows names the IDs in each trace that move no robot. They are not an error, because a
// log from the field may cover more robots than the scenario.
func warnOfUnusedRows(s *scenario.Scenario, traces map[string]scenario.Trace, messages io.Writer) {
	for _, file := range slices.Sorted(maps.Keys(traces)) {
		unused := maps.Clone(traces[file])
		for _, m := range s.Machines() {
			if m.Kind == scenario.Robots && s.Fleet[m.Group].Mobility.Trace == file {
				delete(unused, m.Name)
			}
		}
		if len(unused) > 0 {
			fmt.Fprintf(messages, "netsim: warning: %s: ignoring the rows of %s: no robot that follows this trace has such a name\n",
				file, human.OneLine(human.JoinFirst(slices.Sorted(maps.Keys(unused)), 8, ", "), 300))
		}
	}
}

// maxDefaultMachines limits the size of the library scenarios that a sweep runs by default. A run
// with a hundred machines takes minutes.
const maxDefaultMachines = 60

// selectScenarios opens the scenarios that args names. Without arguments, it returns the library
// scenarios that this build supports, except for large swarms.
func selectScenarios(args []string, messages io.Writer) (list []source, err error) {
	if len(args) == 0 {
		for _, e := range scenario.Library() {
			if len(netsim.Unsupported(e.Scenario)) == 0 && len(e.Scenario.Machines()) <= maxDefaultMachines { // "netsim run" explains why a scenario is unsupported
				list = append(list, source{Scenario: e.Scenario, name: e.Name})
			}
		}
		return list, nil
	}
	names := map[string]int{}
	for _, a := range args {
		if slices.ContainsFunc(list, func(s source) bool { return s.name == a }) {
			continue // duplicate argument
		}
		s, err := open(a, messages)
		if err != nil {
			return nil, err
		}
		names[s.Name]++
		list = append(list, s)
	}
	for i := range list {
		list[i].sameName = names[list[i].Name] > 1
	}
	return list, nil
}

// withoutExactFaults removes the scenarios that this program cannot run itself, because they need a
// build with exact replay. It names them in messages.
func withoutExactFaults(list []source, messages io.Writer) (rest []source) {
	var omitted []string
	for _, s := range list {
		if len(netsim.Missing(s.Scenario)) > 0 {
			omitted = append(omitted, s.name)
		} else {
			rest = append(rest, s)
		}
	}
	if len(omitted) > 0 {
		fmt.Fprintf(messages, "this sweep omits the scenarios that need exact replay: %s\n", strings.Join(omitted, ", "))
	}
	return rest
}

// label returns a name that distinguishes s from the other scenarios in a sweep.
func (s source) label() string {
	if s.sameName {
		return s.name
	}
	return s.Name
}

// copyTraces copies the trace files of s into dir, so that a run sees the same relative paths
// wherever the originals are.
func (s source) copyTraces(dir string) error {
	for i := range s.Fleet {
		name := s.Fleet[i].Mobility.Trace
		if name == "" {
			continue
		}
		if s.files == nil {
			return usagef("scenario %s refers to the trace file %s, but has no directory to read it from", s.Name, name)
		}
		f, err := s.files.Open(name)
		if err != nil {
			return err
		}
		data, err := bounded.Read(f, name, "a mobility trace", scenario.MaxTraceBytes)
		if err = errors.Join(err, f.Close()); err != nil {
			return usageError{err}
		}
		to := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, data, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// with returns a copy of s that holds the scenario c.
func (s source) with(c *scenario.Scenario) source {
	s.Scenario = c
	return s
}

// startSeed returns the first seed: the value of --seed, or else the scenario's seed.
func startSeed(cmd *cobra.Command, given, own uint64) (uint64, error) {
	switch {
	case given != 0:
		return given, nil
	case cmd.Flags().Changed("seed"):
		return 0, usagef("invalid --seed 0: must be at least 1")
	}
	return own, nil
}
