package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/netsim"
)

// writeHTML writes a self-contained HTML report of all runs.
func writeHTML(path string, s source, reports []*netsim.Report) error {
	var b bytes.Buffer
	if err := netsim.HTML(&b, s.Scenario, reports); err != nil {
		return err
	}
	return writeFile(path, b.Bytes())
}

// writeFile writes a report or a scenario atomically.
func writeFile(path string, data []byte) error { return durable.WriteFile(path, data, 0o644) }

// checkWritable checks that writeFile can write each non-empty path, so that a wrong path is
// reported before hours of simulation.
func checkWritable(paths ...string) error {
	for _, path := range paths {
		if path == "" {
			continue
		}
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
			return usagef("cannot write %s: not a regular file", path)
		}
		f, err := os.CreateTemp(filepath.Dir(path), ".netsim.*")
		if err != nil {
			return usagef("cannot write %s: %w", path, err)
		}
		if err := errors.Join(f.Close(), os.Remove(f.Name())); err != nil {
			return err
		}
	}
	return nil
}

// checkNotInput returns an error if the output path, which may be empty, is one of the input files.
func checkNotInput(path string, read ...string) error {
	out, err := os.Stat(path)
	if err != nil {
		return nil // there is no file to overwrite
	}
	for _, name := range read {
		if in, err := os.Stat(name); err == nil && os.SameFile(in, out) {
			return usagef("%s is an input of this command: choose another output file", path)
		}
	}
	return nil
}
