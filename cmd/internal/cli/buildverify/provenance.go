package buildverify

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/lockfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/operator"
)

// provenanceTimeout bounds the requests for a release's build information.
const provenanceTimeout = 10 * time.Second

// A Build is the verified build information of a release.
type Build struct {
	Version  string          `json:"version"`
	Revision string          `json:"revision"` // empty if the release names none
	Dirty    bool            `json:"dirty"`
	Builder  string          `json:"builder"` // the key that signed the provenance
	Tool     string          `json:"tool"`
	Locks    []lockfile.File `json:"locks"`
	// Unverified is the reason why Revision and Builder are unknown. Unread is the reason why Locks
	// is unknown.
	Unverified string `json:"unverified,omitempty"`
	Unread     string `json:"unread,omitempty"`
	// Packages lists the system packages of all variants. PackagesUnread is the reason why they are
	// unknown.
	Packages       []syspkg.Package `json:"system_packages,omitempty"`
	PackagesUnread string           `json:"system_packages_unread,omitempty"`
}

func (b *Build) setProvenance(p *bundle.Provenance, builder envelope.Key) {
	b.Revision, b.Dirty, b.Builder, b.Tool = lockfile.Sanitize(p.Source), IsDirty(p.Source), builder.String(), lockfile.Sanitize(p.Tool)
}

// setLocks merges the lock file records of all images of rel. The records differ only if an image was
// carried over from the previous release.
func (b *Build) setLocks(rel *manifest.Release, read ImageReader) {
	b.Locks = []lockfile.File{}
	for _, v := range rel.Variants {
		files, err := read.Locks(v.Manifest)
		if err != nil {
			b.Locks, b.Unread = []lockfile.File{}, problem.Of(err).Reason
			return
		}
		known := len(b.Locks)
		for _, f := range files {
			if !slices.ContainsFunc(b.Locks[:known], func(g lockfile.File) bool { return g.Path == f.Path && g.SHA256 == f.SHA256 }) {
				b.Locks = append(b.Locks, f)
			}
		}
	}
}

// InFile returns the build information in a .star file.
func InFile(file *bundle.Bundle) *Build {
	b := &Build{Version: file.Release().Version}
	b.setProvenance(file.Provenance())
	b.setLocks(file.Release(), FileReader(file))
	b.setPackages(file.Release(), FileReader(file))
	return b
}

// Fetch returns the build information of a release that is published in the swarm. If this
// machine cannot fetch or verify the information, the result records the reason.
func Fetch(ctx context.Context, v *operator.Operator, rel *manifest.Release) *Build {
	ctx, cancel := context.WithTimeout(ctx, provenanceTimeout)
	defer cancel()
	b := &Build{Version: rel.Version}
	if data, err := v.Client.Document(ctx, join.ProvenanceDocument, rel.Provenance.String()); err != nil {
		b.Unverified = "the provenance is not available on this machine: " + problem.Of(err).Reason
	} else if p, builder, err := bundle.OpenProvenance(data, rel); err != nil {
		b.Unverified = "the provenance is invalid: " + err.Error()
	} else {
		b.setProvenance(p, builder)
	}
	b.setLocks(rel, StoreReader(ctx, v))
	b.setPackages(rel, StoreReader(ctx, v))
	return b
}

// Change describes a build, and what has changed since the previous one.
type Change struct {
	Now    *Build            `json:"now"`
	Before *Build            `json:"before,omitempty"`
	Pins   []lockfile.Change `json:"dependencies"`
	// Packages lists the changed system packages.
	Packages []lockfile.Change `json:"system_packages,omitempty"`

	settings bool // each operator's laptop builds settings with its own key
}

// Compare compares two builds. before may be nil. Dependencies are compared only if both
// builds have lock files.
func Compare(before, now *Build) *Change {
	out := &Change{Now: now, Before: before, Pins: []lockfile.Change{}}
	if before != nil && len(before.Locks) > 0 && len(now.Locks) > 0 {
		out.Pins = lockfile.Compare(before.Locks, now.Locks)
	}
	if before != nil && len(before.Packages) > 0 && now.PackagesUnread == "" {
		out.Packages = comparePackages(before.Packages, now.Packages)
	}
	return out
}

// Verify returns an error if the build information of rel does not meet the demands in d.
// Otherwise it returns how the build differs from the build of an earlier release. The parameter
// from identifies that release, and may be zero. If the agent does not have rel yet, star must be
// the path of its .star file. Otherwise star is empty.
func Verify(ctx context.Context, v *operator.Operator, rel *manifest.Release, star string, from manifest.Ref, d *Demand) (*Change, error) {
	var before, now *Build
	if star == "" {
		now = Fetch(ctx, v, rel)
	} else {
		file, err := bundle.Open(star)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		now = InFile(file)
	}
	if err := d.Check(rel.Component, now); err != nil {
		return nil, err
	}
	if !from.IsZero() {
		within, cancel := context.WithTimeout(ctx, provenanceTimeout)
		defer cancel()
		if old, _, err := v.FetchRelease(within, from); err != nil {
			const absent = "the release is not available on this machine"
			before = &Build{Version: from.Version, Locks: []lockfile.File{}, Unverified: problem.Of(err).Reason, Unread: absent, PackagesUnread: absent}
		} else {
			before = Fetch(ctx, v, old)
		}
	}
	change := Compare(before, now)
	change.settings = fleetconfig.IsRelease(rel)
	return change, nil
}

func (b *Build) revisionText() string {
	text := b.Revision
	if commit := strings.TrimSuffix(text, DirtyMark); len(commit) >= 40 && strings.Trim(commit, "0123456789abcdef") == "" {
		text = commit[:12] + text[len(commit):]
	}
	if b.Unverified != "" {
		return "unknown"
	}
	return cmp.Or(text, "not recorded")
}

func (b *Build) builderText() string {
	if b.Unverified != "" {
		return "unknown"
	}
	if isLocalBuilder(b.Builder) {
		return "this machine"
	}
	return "key " + b.Builder[:8]
}

// PlanDependencies is how many changed dependencies a plan lists.
const PlanDependencies = 10

// PrintForPlan prints the build section of a plan, with at most the given number of dependencies.
// Without -v, it omits an unchanged builder.
func PrintForPlan(c *cli.Env, x *Change, most int) {
	if x != nil {
		Print(c, x, most, c.Verbose)
	}
}

// Print prints a build and its changes, with at most the given number of dependencies. Unless
// full is set, it prints the builder only if it has changed, the revision only if there is one, and
// no system packages.
func Print(c *cli.Env, x *Change, most int, full bool) {
	now, before := x.Now, cmp.Or(x.Before, x.Now)
	revision, builder := now.revisionText(), now.builderText()
	if was := before.revisionText(); before.Revision != now.Revision {
		revision = was + " → " + revision
	}
	if before.Builder != now.Builder {
		builder = before.builderText() + " → " + builder
	}
	if full || before.Builder != now.Builder {
		c.Print("Build:     revision %s, built by %s", revision, builder)
	} else if before.Revision != "" || now.Revision != "" {
		c.Print("Build:     revision %s", revision)
	}
	warn := func(format string, args ...any) {
		c.Print("%s %s", c.Color(cli.Yellow, "warning:"), fmt.Sprintf(format, args...))
	}
	if now.Dirty {
		warn("%s was built from source with uncommitted changes", now.Version)
	}
	if !x.settings && before.Builder != now.Builder && before.Builder != "" && now.Builder != "" {
		warn("%s was built with a different builder key than %s", now.Version, before.Version)
	}
	if now.Unverified != "" {
		warn("%s: %s", now.Version, now.Unverified)
	}
	for _, b := range slices.Compact([]*Build{before, now}) {
		if b.Unread != "" {
			warn("the dependencies of %s are unknown: %s", b.Version, b.Unread)
		} else if b.PackagesUnread != "" && full {
			warn("the system packages of %s are unknown: %s", b.Version, b.PackagesUnread)
		}
		for _, f := range b.Locks {
			if f.Error != "" {
				warn("lockfile %s of %s could not be read, so its dependencies are not compared: %s", f.Path, b.Version, f.Error)
			}
		}
	}
	if len(now.Locks) == 0 && now.Unread == "" && len(before.Locks) > 0 {
		warn("%s records no lockfiles, but %s did", now.Version, before.Version)
	}
	printDependencies(c, x, most)
	if full {
		printPackages(c, x, most)
	}
}

func printDependencies(c *cli.Env, x *Change, most int) {
	var files []string
	for _, f := range x.Now.Locks {
		if n := len(f.Unpinned); n > 0 {
			files = append(files, fmt.Sprintf("%s (%s, %d not pinned)", f.Path, human.Count(len(f.Packages), "package"), n))
		} else if f.Error == "" {
			files = append(files, fmt.Sprintf("%s (%s)", f.Path, human.Count(len(f.Packages), "package")))
		}
	}
	if len(files) == 0 {
		return
	}
	text := "Lockfiles: " + strings.Join(human.Shorten(files, 8), ", ")
	switch b := x.Before; {
	case b == nil || b.Unread != "":
	case len(b.Locks) == 0:
		text += "; " + b.Version + " records no dependencies to compare with"
	case len(x.Pins) == 0:
		text += "; dependencies unchanged since " + b.Version
	}
	printChanges(c, text, x.Before, x.Pins, most)
}

// printChanges prints text, the number of changes since the build before, and the first changes.
func printChanges(c *cli.Env, text string, before *Build, changes []lockfile.Change, most int) {
	count, rows := map[string]int{}, [][]string{}
	for _, p := range changes {
		if count[p.Action()]++; len(rows) < most {
			versions := slices.DeleteFunc([]string{strings.Join(p.From, ", "), strings.Join(p.To, ", ")}, func(s string) bool { return s == "" })
			rows = append(rows, []string{"  " + p.Action(), p.Kind, p.Name, strings.Join(versions, " → ")})
		}
	}
	if len(changes) > 0 {
		text += fmt.Sprintf("; since %s: %d added, %d removed, %d changed", before.Version, count["added"], count["removed"], count["changed"])
	}
	c.Print("%s", text)
	c.Table(rows)
	if more := len(changes) - len(rows); more > 0 {
		c.Print("  and %d more (to list all, run: starling release diff)", more)
	}
}

// DirtyMark is the suffix of a revision with uncommitted changes, as in "git describe".
const DirtyMark = "-dirty"

// IsDirty reports whether a revision has git's or Go's suffix for uncommitted changes.
func IsDirty(revision string) bool {
	return strings.HasSuffix(revision, DirtyMark) || strings.HasSuffix(revision, "+dirty")
}

// isLocalBuilder reports whether key, in hexadecimal, is the default builder key of this machine.
// Builder keys have no names, so this is the only builder that can be shown without its hash.
func isLocalBuilder(key string) bool {
	dir, err := swarmdir.Base()
	path := filepath.Join(dir, "builder.key")
	if err != nil || safefile.Missing(path) { // BuilderKey would generate the key
		return false
	}
	local, err := keystore.BuilderKey(path)
	return err == nil && hex.EncodeToString(local.Public().(ed25519.PublicKey)) == key
}
