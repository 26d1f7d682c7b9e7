package buildverify

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/lockfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// Demand is the value of --require-provenance: the facts that a release must state about its build.
type Demand struct {
	revision, builder, locks bool
	builders                 []string // the accepted builder keys; empty accepts any
}

// Define defines --require-provenance on cmd.
func (d *Demand) Define(cmd *cobra.Command) {
	cmd.Flags().Var(d, "require-provenance", "reject a release unless its provenance has these `items`: revision (no uncommitted changes), builder or builder=KEY, lockfiles (all versions pinned)")
	cli.AliasFlags(cmd, map[string]string{"demand": "require-provenance"})
}

// SkipLockfiles drops the demand for lockfiles, for a release that has no dependencies.
func (d *Demand) SkipLockfiles() { d.locks = false }

// SkipBuilderKeys accepts any builder key, for a release whose original builder has been checked.
func (d *Demand) SkipBuilderKeys() { d.builders = nil }

// String implements pflag.Value.
func (d *Demand) String() string {
	var out []string
	for word, asked := range map[string]bool{"revision": d.revision, "builder": d.builder && len(d.builders) == 0, "lockfiles": d.locks} {
		if asked {
			out = append(out, word)
		}
	}
	for _, key := range d.builders {
		out = append(out, "builder="+key)
	}
	slices.Sort(out)
	return strings.Join(out, ",")
}

// Type implements pflag.Value.
func (d *Demand) Type() string { return "string" }

// Set implements pflag.Value.
func (d *Demand) Set(text string) error {
	for word := range strings.FieldsSeq(strings.ReplaceAll(human.Word(text), ",", " ")) {
		switch key, named := strings.CutPrefix(word, "builder="); {
		case word == "revision":
			d.revision = true
		case word == "lockfiles", word == "locks": // "locks" is the former name
			d.locks = true
		case word == "builder":
			d.builder = true
		case !named:
			return errors.New("expected one or more of revision, builder, builder=KEY, lockfiles")
		case new(envelope.Key).UnmarshalText([]byte(key)) != nil:
			return errors.New("expected a builder key of 64 hexadecimal digits, as printed by: starling release verify FILE.star")
		default:
			d.builder, d.builders = true, append(d.builders, key)
		}
	}
	return nil
}

// Check returns an error if the build b does not meet the requirements. The error lists
// every unmet requirement, with a hint for each.
func (d *Demand) Check(component string, b *Build) error {
	if d.String() == "" {
		return nil
	}
	var lacks, next []string
	lack := func(todo, format string, args ...any) {
		lacks = append(lacks, fmt.Sprintf(format, args...))
		next = lists.AppendNew(next, todo)
	}
	const importFile = "import the release on this machine: starling release import FILE.star"
	if b.Unverified != "" {
		return problem.Because(cause.ProvenanceMissing, api.Refused, "build the release again, or "+importFile, "%s %s does not meet --require-provenance %s: %s", component, b.Version, d, b.Unverified)
	}
	switch {
	case d.revision && b.Revision == "":
		lack("build inside the git repository, or specify the revision with --source", "no source revision is recorded")
	case d.revision && b.Dirty:
		lack("commit or ignore the files that git status lists, then build again", "the source had uncommitted changes (%s)", b.revisionText())
	}
	if len(d.builders) > 0 && !slices.Contains(d.builders, b.Builder) {
		lack("build with an accepted key (--builder-key), or accept this key with builder=KEY", "builder key %s is not accepted", b.Builder)
	}
	switch {
	case !d.locks:
	case b.Unread != "":
		lack(importFile, "the recorded dependencies cannot be read: %s", b.Unread)
	case len(b.Locks) == 0:
		lack("build with --lockfile FILE, where FILE is one of "+strings.Join(lockfile.Names(), ", "), "no lockfiles are recorded")
	}
	for _, f := range b.Locks {
		if d.locks && f.Error != "" {
			lack("fix the lockfile, then build again", "%s could not be read: %s", f.Path, f.Error)
		} else if d.locks && len(f.Unpinned) > 0 {
			lack("pin every version (for example with pip list --format=freeze), then build again", "%s does not pin %s", f.Path, strings.Join(human.Shorten(f.Unpinned, 8), ", "))
		}
	}
	if len(lacks) == 0 {
		return nil
	}
	return problem.Because(cause.ProvenanceMissing, api.Refused, strings.Join(next, "; "), "%s %s does not meet --require-provenance %s: %s", component, b.Version, d, strings.Join(lacks, "; "))
}
