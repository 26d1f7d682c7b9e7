package releasecmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/lockfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/api"
)

// Demand is the value of --demand: the facts that a release must state about its build.
type Demand struct {
	revision, builder, locks bool
	builders                 []string // the accepted builder keys; empty accepts any
}

// Define defines --demand on cmd.
func (d *Demand) Define(cmd *cobra.Command) {
	cmd.Flags().Var(d, "demand", "refuse a release that does not say these `facts` of its build: revision (of a clean tree), builder or builder=KEY, locks (with all versions pinned)")
}

// String implements pflag.Value.
func (d *Demand) String() string {
	var out []string
	for word, asked := range map[string]bool{"revision": d.revision, "builder": d.builder && len(d.builders) == 0, "locks": d.locks} {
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
	for _, word := range strings.Fields(strings.ReplaceAll(human.Word(text), ",", " ")) {
		switch key, named := strings.CutPrefix(word, "builder="); {
		case word == "revision":
			d.revision = true
		case word == "locks":
			d.locks = true
		case word == "builder":
			d.builder = true
		case !named:
			return errors.New("want some of revision, builder, builder=KEY, locks")
		case new(envelope.Key).UnmarshalText([]byte(key)) != nil:
			return errors.New("want a builder's key as 64 hexadecimal digits: starling release verify FILE.star prints it")
		default:
			d.builder, d.builders = true, append(d.builders, key)
		}
	}
	return nil
}

// Check returns an error if the build b does not meet the requirements of --demand. The error lists
// every unmet requirement, with a hint for each.
func (d *Demand) Check(component string, b *buildView) error {
	if d.String() == "" {
		return nil
	}
	var lacks, next []string
	lack := func(todo, format string, args ...any) {
		if lacks = append(lacks, fmt.Sprintf(format, args...)); !slices.Contains(next, todo) {
			next = append(next, todo)
		}
	}
	const bring = "bring its file here: starling release import FILE.star"
	if b.Unverified != "" {
		return problem.New(api.Refused, bring+"; or build it again", "%s %s does not meet --demand %s: %s", component, b.Version, d, b.Unverified)
	}
	switch {
	case d.revision && b.Revision == "":
		lack("build it in its git repository, or name the revision with --source", "it does not say its revision")
	case d.revision && b.Dirty:
		lack("commit or ignore what git status lists, and build it again", "it was built from a tree with changes that no commit has (%s)", b.revisionText())
	}
	if len(d.builders) > 0 && !slices.Contains(d.builders, b.Builder) {
		lack("build it with a key that is named (--builder-key), or name this one too", "its builder is %s", b.Builder)
	}
	switch {
	case !d.locks:
	case b.Unread != "":
		lack(bring, "what it pins is not known: %s", b.Unread)
	case len(b.Locks) == 0:
		lack("build it with --lock FILE, one of "+strings.Join(lockfile.Names(), ", "), "it names no lock files")
	}
	for _, f := range b.Locks {
		if d.locks && f.Error != "" {
			lack("mend the lock file, and build it again", "%s could not be read: %s", f.Path, f.Error)
		} else if d.locks && len(f.Unpinned) > 0 {
			lack("pin every version, as pip list --format=freeze does, and build it again", "%s does not pin %s", f.Path, strings.Join(human.Shorten(f.Unpinned, 8), ", "))
		}
	}
	if len(lacks) == 0 {
		return nil
	}
	return problem.New(api.Refused, strings.Join(next, "; "), "%s %s does not meet --demand %s: %s", component, b.Version, d, strings.Join(lacks, "; "))
}
