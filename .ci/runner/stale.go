package main

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
)

// A staleStep is a step whose last pass says nothing about the working tree.
type staleStep struct {
	step
	last entry // zero if the step has never passed
	why  string
}

func findStale(tree *checkout, entries map[string]entry, steps []step) (found []staleStep, err error) {
	for _, s := range steps {
		why, err := whyStale(tree, s, entries[s.name])
		if err != nil {
			return nil, fmt.Errorf("step %s: %w", s.name, err)
		}
		if why != "" {
			found = append(found, staleStep{s, entries[s.name], why})
		}
	}
	return found, nil
}

// whyStale returns "" if the last pass still holds for the working tree.
func whyStale(tree *checkout, s step, last entry) (string, error) {
	if last.commit == "" {
		return "no pass is recorded", nil
	}
	if last.failedAt != none {
		return "failed at " + last.failedAt, nil
	}
	changed, err := tree.changedInputs(s, last.commit)
	if errors.Is(err, errNoCommit) {
		return errNoCommit.Error(), nil
	} else if err != nil || len(changed) == 0 {
		return "", err
	}
	return "changed: " + firstOf(changed), nil
}

func firstOf(files []string) string {
	if len(files) == 1 {
		return files[0]
	}
	return fmt.Sprintf("%s and %d more", files[0], len(files)-1)
}

func printStale(out io.Writer, found []staleStep, m machine, namesOnly bool) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if !namesOnly && len(found) > 0 {
		fmt.Fprintln(w, "STEP\tLAST PASS\tSECONDS\tWHY IT IS STALE")
	}
	for _, s := range found {
		commit, seconds := none, none
		if s.last.commit != "" {
			commit, seconds = s.last.commit, strconv.Itoa(s.last.seconds)
		}
		if lack := m.lacks(s.needs); lack != "" {
			s.why += " (" + lack + ")"
		}
		if namesOnly {
			fmt.Fprintln(w, s.name)
		} else {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", s.name, commit, seconds, s.why)
		}
	}
	return w.Flush()
}
