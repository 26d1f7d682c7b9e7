package main

import (
	"fmt"
	"slices"
)

// requiredSteps are the steps in .ci/steps that a commit must have passed to be released.
var requiredSteps = []string{"mutants", "planted", "generated", "released", "thefts", "boots", "arm", "machines", "outside"}

const snapshotHint = "hint: to build without the release checks, add --snapshot"

// checkGate returns an error unless the working tree is a commit for which no required step is stale.
func checkGate(repo repository) error {
	changed, err := repo.output(nil, "git", "status", "--porcelain", "--untracked-files=normal")
	if err != nil {
		return fmt.Errorf("look for uncommitted changes: %w\nhint: build in a clone of the repository", err)
	}
	if changed != "" {
		return fmt.Errorf("a release is built from a commit, but there are uncommitted changes:\n%s\n%s", changed, snapshotHint)
	}
	// The runner prints a table only if it has found stale steps. Its other failures refuse the commit too.
	stale, err := repo.output(nil, "bash", slices.Concat([]string{".ci/long", "--stale"}, requiredSteps)...)
	switch {
	case err == nil:
		return nil
	case stale == "":
		return fmt.Errorf("look for stale steps: %w\n%s", err, snapshotHint)
	}
	return fmt.Errorf("this commit has not passed the release checks:\n%s\n"+
		"hint: run each of these steps with \"bash .ci/long STEP\", and commit .ci/passed.txt\n%s", stale, snapshotHint)
}
