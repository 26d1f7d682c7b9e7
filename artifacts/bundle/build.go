package bundle

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// DefaultDriver installs variants that name no driver.
	DefaultDriver = "dirslot"
	// SavePermille is how much smaller zstd must make a chunk to be used: below
	// that a robot would decompress for nothing.
	SavePermille = 50

	// platformLabel is the label that says which platform a robot is.
	platformLabel = "platform"
)

// A VariantSpec says what one kind of robot gets.
type VariantSpec struct {
	Name  string            // unique in the release
	Match map[string]string // labels a robot must have; empty matches all
	// Path is what to read: a directory, a file, a tar file, or an OCI image layout, of
	// which the image for the platform in Match is taken; PATH:TAG where it holds several.
	Path string
	// Image, if it is there, goes into the release as it is, and Path only names it: what
	// robots of this kind run already.
	Image Held
	// Driver installs the image; empty is DefaultDriver.
	Driver string
	// Requires and Run are as in manifest.Variant.
	Requires, Run []string
	// Settings are encoded manifest.Settings, which go into the image that is made of Path; nil is none.
	Settings []byte
	// Measure is an encoded manifest.Measure, which goes there likewise; nil is none.
	Measure []byte
	// Locks go into that image as LocksFile; nil is none.
	Locks []byte
}

// A Spec says what a release is made of. Fields are as in manifest.Release.
type Spec struct {
	Component, Version string
	Counter            uint64
	Variants           []VariantSpec // in any order
	From               []string
	Fallbacks          []manifest.Ref
	Needs              []manifest.Need // in any order
	SecurityFloor      uint64
	Notes              string
	// Tool is what builds, for the provenance; empty is this module and its version.
	Tool string
	// Source is the revision that is built, for the provenance; may be empty.
	Source string
	// FollowLinks is as in Reading, for all variants.
	FollowLinks bool
	// Plain stores chunks as they are: a larger file, made sooner. The release is the
	// same.
	Plain bool
	// Examined, which may be nil, has what of the variants' paths is listed already.
	Examined *Examined
}

// Build makes a release of what spec names, signs its provenance with builder and
// writes both with all images to a .star file at out: atomically, so that out is
// the old file or the new one, whole. progress may be nil; it is told how many bytes
// of how many are read.
//
// Errors wrap manifest.ErrInvalid for a spec that makes no release; others name
// the path that is in the way.
func Build(ctx context.Context, spec Spec, builder ed25519.PrivateKey, out string, progress func(done, total int64)) (*manifest.Release, error) {
	if len(builder) != ed25519.PrivateKeySize {
		return nil, errors.New("build release: no builder's key; make one with starling init")
	}
	b := &build{ctx: ctx, images: map[string]*image{}, progress: progress}
	defer b.close()
	if err := checkOutput(spec, out); err != nil {
		return nil, err
	}
	if err := b.open(spec); err != nil {
		return nil, err
	}
	if err := b.validate(spec); err != nil {
		return nil, err
	}
	var r *manifest.Release
	err := replace(out, func(f *os.File) (err error) {
		b.to = newWriter(out, f, spec.Plain)
		if r, err = b.list(spec, b.cut); err == nil {
			err = b.finish(r, spec, builder)
		}
		return cmp.Or(err, b.to.settle())
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// A build is one run of Build.
type build struct {
	ctx         context.Context   // of the call that the build lives in
	images      map[string]*image // by their imageKey
	to          *writer
	done, total int64
	progress    func(done, total int64)
}

// imageKey is equal for variants of one image: an OCI layout holds one per platform.
func (v *VariantSpec) imageKey() string {
	if v.Image != nil {
		return "image\x00" + v.Image.Manifest().Digest().String()
	}
	if IsArchive(v.Path) {
		key := v.Path + "\x00" + string(v.Settings) + "\x00" + string(v.Measure) + "\x00" + string(v.Locks) + "\x00" + v.Match[platformLabel]
		if v.Driver == ContainerDriver {
			key += "\x00" + v.Driver
		}
		return key
	}
	return v.Path + "\x00" + string(v.Settings) + "\x00" + string(v.Measure) + "\x00" + string(v.Locks)
}

// Robots are the labels that a robot must have, as it says them itself: of its processor no more
// than "linux/arm". A variant such as v7 chooses an image.
func (v *VariantSpec) Robots() map[string]string {
	match := maps.Clone(v.Match)
	if s := parsePlatform(match[platformLabel]); s.Architecture != "" {
		match[platformLabel] = s.OS + "/" + s.Architecture
	}
	return match
}

// An image is what is at one path, for all variants that use it.
type image struct {
	tree     *tree // nil for one that was built before
	built    Held
	manifest *manifest.Manifest
	encoded  []byte
}

func (b *build) close() {
	for _, i := range b.images {
		if i.tree != nil {
			i.tree.close()
		}
	}
}

// packer is what makes the packers of a chunkStream; none stores chunks as they are.
func (b *build) packer() func() packer {
	if b.to.plain {
		return nil
	}
	return b.to.packer
}

func (b *build) take(k *block) error {
	if err := b.to.take(k); err != nil {
		return err
	}
	if b.done += int64(len(k.data)); b.progress != nil {
		b.progress(b.done, b.total)
	}
	return nil
}

// open lists all paths before a byte is read, so that what is wrong is said soon, and all of
// it together.
func (b *build) open(spec Spec) error {
	var all FaultsError
	for _, v := range spec.Variants {
		if b.images[v.imageKey()] != nil {
			continue
		}
		if v.Image != nil {
			b.images[v.imageKey()] = &image{built: v.Image}
			b.total += v.Image.Manifest().Bytes()
			continue
		}
		t, err := spec.Examined.take(b.ctx, v.Path, Reading{Platform: v.Match[platformLabel], FollowLinks: spec.FollowLinks, Container: v.Driver == ContainerDriver})
		var faulty *FaultsError
		if errors.As(err, &faulty) {
			all.Faults = append(all.Faults, faulty.Faults...)
			continue
		}
		if err != nil {
			return fmt.Errorf("variant %q: %w", v.Name, err)
		}
		b.images[v.imageKey()] = &image{tree: t}
		if err := errors.Join(t.settle(v.Settings, v.Measure), t.lock(v.Locks)); err != nil {
			return err
		}
		b.total += t.bytes
	}
	if len(all.Faults) > 0 {
		return &all
	}
	return nil
}

// checkOutput refuses a path at which the bundle must not be written.
func checkOutput(spec Spec, out string) error {
	if info, err := os.Stat(out); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("build release: %s is there and no file; name a file: -o FILE.star", out) // a device would be replaced
	}
	for _, v := range spec.Variants {
		if v.Image != nil {
			continue
		}
		in, _ := cutTag(v.Path)
		if err := outside(out, in); err != nil {
			return err
		}
	}
	return nil
}

// outside refuses to write a bundle into what it is made of: the next build would
// have it in its image.
func outside(out, in string) error {
	dir, err := filepath.EvalSymlinks(filepath.Dir(out))
	if err != nil {
		return fmt.Errorf("build release: %w", err)
	}
	tree, err := filepath.EvalSymlinks(in)
	if err != nil {
		return fmt.Errorf("read image: %w", err)
	}
	if dir, err = filepath.Abs(filepath.Join(dir, filepath.Base(out))); err != nil {
		return fmt.Errorf("build release: %w", err)
	}
	if tree, err = filepath.Abs(tree); err != nil {
		return fmt.Errorf("build release: %w", err)
	}
	if dir == tree || strings.HasPrefix(dir, strings.TrimSuffix(tree, "/")+"/") {
		return fmt.Errorf("build release: %s lies in the image %s and would be part of the next build; write it elsewhere", out, in)
	}
	return nil
}

// list calls cut once for each image, and returns the release without provenance.
func (b *build) list(spec Spec, cut func(*image) (*manifest.Manifest, error)) (*manifest.Release, error) {
	r := &manifest.Release{
		Format: manifest.PlainReleaseFormat, Component: spec.Component, Version: spec.Version, Counter: spec.Counter,
		From: spec.From, Fallbacks: spec.Fallbacks, SecurityFloor: spec.SecurityFloor, Notes: spec.Notes, Needs: slices.Clone(spec.Needs),
	}
	if len(r.Needs) > 0 {
		r.Format = manifest.ReleaseFormat
		slices.SortFunc(r.Needs, func(a, b manifest.Need) int { return cmp.Compare(a.Component, b.Component) })
	}
	variants := slices.Clone(spec.Variants)
	slices.SortStableFunc(variants, func(a, b VariantSpec) int { return strings.Compare(a.Name, b.Name) })
	done := map[*image]bool{}
	for _, v := range variants {
		i := b.images[v.imageKey()]
		if !done[i] {
			m, err := cut(i)
			if err != nil {
				return nil, fmt.Errorf("variant %q: %w", v.Name, err)
			}
			i.manifest, i.encoded, done[i] = m, m.Encode(), true
			if len(i.encoded) > manifest.MaxBytes {
				return nil, fmt.Errorf("%w image %s: its list of files exceeds %d MiB; use fewer files or shorter paths",
					manifest.ErrInvalid, v.Path, manifest.MaxBytes>>20)
			}
		}
		driver := v.Driver
		if driver == "" {
			driver = DefaultDriver
		}
		r.Variants = append(r.Variants, manifest.Variant{
			Name: v.Name, Match: v.Robots(), Manifest: manifest.Sum(i.encoded), ManifestBytes: uint64(len(i.encoded)),
			Bytes: uint64(i.manifest.Bytes()), Driver: driver, Requires: requires(&v, i.manifest), Run: v.Run,
		})
	}
	if err := r.Check(); err != nil {
		return nil, fmt.Errorf("build release: %w", err)
	}
	return r, nil
}

// requires adds to what a variant requires that robots can read its image, and run it.
func requires(v *VariantSpec, m *manifest.Manifest) []string {
	out := slices.Clone(v.Requires)
	need := func(name string, really bool) {
		if really && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	need(manifest.BackslashRequirement, m.Format == manifest.BackslashFormat)
	_, settled := entryAt(m.Entries, manifest.SettingsFile)
	need(manifest.SettingsRequirement, settled)
	measure, _ := manifest.ParseMeasure(v.Measure) // settle has read it, or there is none
	need(manifest.ThresholdsRequirement, measure.Fails())
	need(ContainerDriver, v.Driver == ContainerDriver)
	need(manifest.ComposeDriver, v.Driver == manifest.ComposeDriver)
	return out
}

// cut writes the chunks of an image and returns its manifest.
func (b *build) cut(i *image) (*manifest.Manifest, error) {
	if i.built == nil {
		return i.tree.cut(b.ctx, b.packer(), b.take)
	}
	var pack packer
	if p := b.packer(); p != nil {
		pack = p()
	}
	m, buf := i.built.Manifest(), make([]byte, manifest.MaxChunkBytes)
	for n, c := range m.Chunks {
		if b.ctx.Err() != nil {
			return nil, context.Cause(b.ctx)
		}
		data, err := i.built.ReadChunk(n, buf)
		if err != nil {
			return nil, err
		}
		k := &block{data: data, chunks: []manifest.Chunk{c}, packed: [][]byte{nil}}
		if pack != nil {
			k.packed[0] = pack(c, data, nil)
		}
		if err := b.take(k); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// finish signs the provenance of r and writes what stands behind the chunks, unless the
// build was called off.
func (b *build) finish(r *manifest.Release, spec Spec, builder ed25519.PrivateKey) error {
	if b.ctx.Err() != nil {
		return context.Cause(b.ctx)
	}
	x, err := newIndex(r, spec, builder)
	if err != nil {
		return err
	}
	x.Stored = b.to.stored
	encoded := map[manifest.Digest][]byte{}
	for _, i := range b.images {
		encoded[manifest.Sum(i.encoded)] = i.encoded
		x.Format = max(x.Format, formatFor(i.manifest))
	}
	for _, v := range r.Variants {
		if err := b.to.write(encoded[v.Manifest]); err != nil {
			return err
		}
		delete(encoded, v.Manifest) // two variants may have one
	}
	return b.to.finish(x)
}

// newIndex signs the provenance of r, adds its digest to r, and returns an index with both.
func newIndex(r *manifest.Release, spec Spec, builder ed25519.PrivateKey) (*index, error) {
	p := provenanceOf(r, cmp.Or(spec.Tool, defaultTool()), spec.Source)
	if len(p.Tool) > MaxSourceBytes || len(p.Source) > MaxSourceBytes {
		return nil, fmt.Errorf("build release: tool or source above %d bytes", MaxSourceBytes)
	}
	if err := envelope.Fits(envelope.Builder, p); err != nil {
		return nil, fmt.Errorf("build release: %w", err)
	}
	x := &index{Format: Format, Provenance: p.seal(builder).Encode()}
	r.Provenance = manifest.Sum(x.Provenance)
	x.Release = r.Encode()
	if len(x.Release) > manifest.MaxReleaseBytes {
		return nil, fmt.Errorf("build release: %w: %d bytes encoded, the limit is %d; use fewer variants, or shorter commands to run",
			canonical.ErrTooLarge, len(x.Release), manifest.MaxReleaseBytes)
	}
	return x, nil
}
