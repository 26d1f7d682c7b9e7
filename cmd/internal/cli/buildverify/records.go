package buildverify

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/lockfile"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node/operator"
)

// An ImageReader reads a file of at most limit bytes from an image. It returns nil if the image has no
// such file.
type ImageReader func(image manifest.Digest, name string, limit uint64) ([]byte, error)

// FileReader reads from the images in a .star file.
func FileReader(file *bundle.Bundle) ImageReader {
	return func(d manifest.Digest, name string, limit uint64) ([]byte, error) {
		img, err := file.Image(d)
		if err != nil {
			return nil, err
		}
		return bundle.ReadFile(img, name, limit)
	}
}

// StoreReader reads from the images in this machine's store.
func StoreReader(ctx context.Context, v *operator.Operator) ImageReader {
	return func(d manifest.Digest, name string, limit uint64) ([]byte, error) {
		m, err := v.Manifest(ctx, d)
		if err != nil || !slices.ContainsFunc(m.Entries, func(e manifest.Entry) bool { return e.Path == name }) {
			return nil, err
		}
		img, err := v.OpenImage(ctx, d)
		if err != nil {
			return nil, err
		}
		defer img.Close()
		return bundle.ReadFile(img, name, limit)
	}
}

// Locks returns the lock files that an image records.
func (read ImageReader) Locks(image manifest.Digest) ([]lockfile.File, error) {
	data, err := read(image, bundle.LocksFile, bundle.MaxLocksBytes)
	if err != nil || data == nil {
		return nil, err
	}
	record, err := lockfile.Decode(data)
	if err != nil {
		return nil, err
	}
	return record.Files, nil
}

// Packages returns the system packages that an image records.
func (read ImageReader) Packages(image manifest.Digest) (syspkg.Record, error) {
	data, err := read(image, syspkg.File, syspkg.MaxBytes)
	if err != nil {
		return syspkg.Record{}, err
	}
	return syspkg.Decode(data)
}

// setPackages merges the system packages of all images of rel.
func (b *Build) setPackages(rel *manifest.Release, read ImageReader) {
	for _, v := range rel.Variants {
		record, err := read.Packages(v.Manifest)
		if err != nil {
			b.Packages, b.PackagesUnread = nil, problem.Of(err).Reason
			return
		}
		for _, p := range record.Packages {
			if !slices.ContainsFunc(b.Packages, func(q syspkg.Package) bool { return p.Name == q.Name && reflect.DeepEqual(p, q) }) {
				b.Packages = append(b.Packages, p)
			}
		}
	}
}

// comparePackages returns the changes of versions and constraints between two lists of system packages.
func comparePackages(before, now []syspkg.Package) []lockfile.Change {
	asLocks := func(list []syspkg.Package) []lockfile.File {
		versions := map[string][]string{}
		for _, p := range list {
			text := cmp.Or(p.Version, "unknown version")
			for _, c := range p.Constraints {
				text += " (" + c.String() + ")"
			}
			versions[p.Label()] = append(versions[p.Label()], text)
		}
		return []lockfile.File{{Kind: "system", Packages: versions}}
	}
	return lockfile.Compare(asLocks(before), asLocks(now))
}

// printPackages prints the system packages of a build, and at most the given number of changes.
func printPackages(c *cli.Env, x *Change, most int) {
	names := lists.Map(comparePackages(nil, x.Now.Packages), func(p lockfile.Change) string { return p.Name + " " + strings.Join(p.To, " or ") })
	if len(names) == 0 && len(x.Packages) == 0 {
		return
	}
	text := "System packages: " + cmp.Or(human.JoinFirst(names, 8, ", "), "none")
	switch b := x.Before; {
	case b == nil || b.PackagesUnread != "":
	case len(b.Packages) == 0:
		text += "; " + b.Version + " records no system packages to compare with"
	case len(x.Packages) == 0:
		text += "; unchanged since " + b.Version
	}
	printChanges(c, text, x.Before, x.Packages, most)
}
