package bundle

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

const (
	// DefaultDriver installs variants that do not specify a driver.
	DefaultDriver = "dirslot"
	// SavePermille is the minimum saving, in thousandths, for which a chunk is stored compressed. A
	// smaller saving is not worth the robot's time to decompress it.
	SavePermille = 50

	// platformLabel is the label that holds a robot's platform.
	platformLabel = "platform"
)

// A VariantSpec describes the variant of a release for one kind of robot.
type VariantSpec struct {
	Name  string            // unique in the release
	Match map[string]string // labels a robot must have; empty matches all
	// Path is the input: a directory, a file, a tar file or an OCI image layout. Of a layout, Build
	// uses the image for the platform in Match. Use PATH:TAG if there are several.
	Path string
	// Image, if not nil, is an existing image that goes into the release unchanged, such as the
	// image that these robots already run. Path is then only used in messages.
	Image Held
	// Driver installs the image. Empty means DefaultDriver.
	Driver string
	// Requires and Run are as in manifest.Variant.
	Requires, Run []string
	// Settings is an encoded manifest.Settings to add to the image built from Path. It may be nil.
	Settings []byte
	// Measure is an encoded manifest.Measure to add to that image. It may be nil.
	Measure []byte
	// Locks is added to that image as LocksFile. It may be nil.
	Locks []byte
	// Packages is an encoded syspkg.Record to add to that image. It may be nil.
	Packages []byte
}

// A Spec describes the release to build. Fields without a comment are as in manifest.Release.
type Spec struct {
	Component, Version string
	Counter            uint64
	Variants           []VariantSpec // in any order
	From               []string
	Fallbacks          []manifest.Ref
	Needs              []manifest.Need // in any order
	SecurityFloor      uint64
	Notes              string
	// Tool is the build tool recorded in the provenance. Empty means this module and its version.
	Tool string
	// Source is the source revision recorded in the provenance. It may be empty.
	Source string
	// FollowLinks is as in Reading, and applies to all variants.
	FollowLinks bool
	// Plain stores chunks uncompressed, which builds faster and makes a larger file. It does not
	// change the release.
	Plain bool
	// Examined, if not nil, supplies the variants' trees that have already been listed.
	Examined *Examined
	// Cache, if not nil, makes the build incremental.
	Cache *Cache
}

// Build builds the release that spec describes and signs the release's provenance with the builder
// key. It writes the release, the provenance and all images to a .star file at the path given as
// out. The file is replaced atomically. If progress is not nil, it is called with the bytes read so
// far and the total.
//
// Errors for an invalid spec wrap manifest.ErrInvalid. Other errors name the path that caused them.
func Build(ctx context.Context, spec Spec, builder ed25519.PrivateKey, out string, progress func(done, total int64)) (*manifest.Release, error) {
	if len(builder) != ed25519.PrivateKeySize {
		return nil, errors.New("build release: no builder key; generate one with starling init")
	}
	b := &build{ctx: ctx, images: map[string]*image{}, progress: progress, cache: spec.Cache}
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
		b.to.cache = spec.Cache
		if r, err = b.assembleRelease(spec, b.writeImage); err == nil {
			err = b.finish(r, spec, builder)
		}
		return cmp.Or(err, b.to.wait())
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// A build holds the state of one call to Build.
type build struct {
	ctx         context.Context   // the context of that call
	images      map[string]*image // by imageKey
	to          *writer
	cache       *Cache
	done, total int64
	progress    func(done, total int64)
}

// imageKey returns a key that is equal for variants that share an image. For archives it includes
// the platform, because an OCI layout holds one image per platform.
func (v *VariantSpec) imageKey() string {
	if v.Image != nil {
		return "image\x00" + v.Image.Manifest().Digest().String()
	}
	key := strings.Join([]string{v.Path, string(v.Settings), string(v.Measure), string(v.Locks), string(v.Packages)}, "\x00")
	if IsArchive(v.Path) {
		key += "\x00" + v.Match[platformLabel]
		if v.Driver == ContainerDriver {
			key += "\x00" + v.Driver
		}
	}
	return key
}

// Robots returns the labels that a robot must have to receive this variant, in the form in which
// robots report their labels. The platform label is reduced to OS and architecture, such as
// "linux/arm". A CPU variant such as v7 is removed, because it is used only to select a container
// image at build time.
func (v *VariantSpec) Robots() map[string]string {
	match := maps.Clone(v.Match)
	if s := parsePlatform(match[platformLabel]); s.Architecture != "" {
		match[platformLabel] = s.OS + "/" + s.Architecture
	}
	return match
}

// An image is the content at one path, shared by all variants that use it.
type image struct {
	tree     *tree  // nil for an image that was built earlier
	name     string // of the component and of the first variant with this tree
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

func (b *build) writeBlock(k *block) error {
	if err := b.to.writeBlock(k); err != nil {
		return err
	}
	b.advance(int64(len(k.data)))
	return nil
}

func (b *build) advance(bytes int64) {
	if b.done += bytes; b.progress != nil {
		b.progress(b.done, b.total)
	}
}

// open lists the files of every variant in spec without reading their content, so that all faults
// are reported early and together.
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
		if faulty, ok := errors.AsType[*FaultsError](err); ok {
			all.Faults = append(all.Faults, faulty.Faults...)
			continue
		}
		if err != nil {
			return fmt.Errorf("variant %q: %w", v.Name, err)
		}
		b.images[v.imageKey()] = &image{tree: t, name: spec.Component + "/" + v.Name}
		if err := errors.Join(t.addSettings(v.Settings, v.Measure), t.addLocks(v.Locks), t.addPackages(v.Packages)); err != nil {
			return err
		}
		b.total += t.bytes
	}
	if len(all.Faults) > 0 {
		return &all
	}
	return nil
}

// checkOutput rejects an output path that is not a regular file or lies inside an input.
func checkOutput(spec Spec, out string) error {
	if info, err := os.Stat(out); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("build release: %s exists and is not a regular file; specify a file with -o FILE.star", out) // renaming would replace a device
	}
	for _, v := range spec.Variants {
		if v.Image != nil {
			continue
		}
		in, _ := cutTag(v.Path)
		if err := checkOutsideInput(out, in); err != nil {
			return err
		}
	}
	return nil
}

// checkOutsideInput rejects an output path inside the input tree, because the next build would
// include the bundle in its image.
func checkOutsideInput(out, in string) error {
	dir, err := filepath.EvalSymlinks(filepath.Dir(out))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("build release: create the directory for %s first: %w", out, err)
	} else if err != nil {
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
		return fmt.Errorf("build release: the output %s is inside the input %s and would be included in the next build; write it elsewhere", out, in)
	}
	return nil
}

// assembleRelease returns the release that spec describes, without its provenance. It obtains the
// manifest of each distinct image by calling the function given as cut, once per image.
func (b *build) assembleRelease(spec Spec, cut func(*image) (*manifest.Manifest, error)) (*manifest.Release, error) {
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
				return nil, fmt.Errorf("%w image %s: the file list exceeds %d MiB; use fewer files or shorter paths",
					manifest.ErrInvalid, v.Path, manifest.MaxBytes>>20)
			}
		}
		driver := cmp.Or(v.Driver, DefaultDriver)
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

// requires returns the variant's requirements, plus the features that a robot needs to read and run
// its image.
func requires(v *VariantSpec, m *manifest.Manifest) []string {
	out := slices.Clone(v.Requires)
	need := func(name string, really bool) {
		if really && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	need(manifest.BackslashRequirement, m.Format == manifest.BackslashFormat)
	_, settled := entryAt(m.Entries, manifest.SettingsFile)
	settings, _ := manifest.ParseSettings(v.Settings) // either empty or validated by addSettings
	if settings.HasUpdateRules() {
		need(manifest.UpdateRulesRequirement, true)
		need(manifest.RestoreDataRequirement, settings.RestoresData())
	} else {
		need(manifest.SettingsRequirement, settled)
		need(manifest.StopSignalRequirement, settings.StopSignal != "")
		need(manifest.IdentityRequirement, refersToIdentity(settings))
	}
	need(manifest.NoProgramRequirement, settings.NoProgram)
	measure, _ := manifest.ParseMeasure(v.Measure) // likewise
	need(manifest.ThresholdsRequirement, measure.Fails())
	packages, _ := syspkg.Decode(v.Packages) // likewise
	need(syspkg.Requirement, packages.Constrains())
	need(ContainerDriver, v.Driver == ContainerDriver)
	need(manifest.ComposeDriver, v.Driver == manifest.ComposeDriver)
	return out
}

var identityReference = regexp.MustCompile(`\$\{?STARLING_(ROBOT|SWARM|LABELS|LABEL_\w+|SETTINGS)\b`)

func refersToIdentity(s manifest.Settings) bool {
	texts := slices.Collect(maps.Values(s.Env))
	for _, p := range s.Probes {
		texts = append(texts, p.File)
	}
	return slices.ContainsFunc(texts, identityReference.MatchString)
}

// writeImage writes the chunks of an image and returns its manifest.
func (b *build) writeImage(i *image) (*manifest.Manifest, error) {
	if i.built == nil && b.cache != nil {
		return b.chunkCached(i.tree, i.name)
	}
	if i.built == nil {
		return i.tree.chunk(b.ctx, b.to.newCompressor, b.writeBlock)
	}
	pack := b.to.newCompressor()
	m, buf := i.built.Manifest(), make([]byte, manifest.MaxChunkBytes)
	for n, c := range m.Chunks {
		if b.ctx.Err() != nil {
			return nil, context.Cause(b.ctx)
		}
		if b.to.omit(c) {
			b.advance(int64(c.Bytes))
			continue
		}
		data, err := i.built.ReadChunk(n, buf)
		if err != nil {
			return nil, err
		}
		k := &block{data: data, chunks: []manifest.Chunk{c}, compressed: [][]byte{nil}}
		if pack != nil {
			k.compressed[0] = pack(c, data, nil)
		}
		if err := b.writeBlock(k); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// finish signs the provenance of r and writes the manifests and the index, unless the build was
// cancelled.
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
	if slices.Contains(x.Stored, 0) {
		x.Format, x.Pool = ThinFormat, b.cache.Pool
	}
	for _, v := range r.Variants {
		if err := b.to.write(encoded[v.Manifest]); err != nil {
			return err
		}
		delete(encoded, v.Manifest) // two variants may share a manifest
	}
	return b.to.finish(x)
}

// newIndex signs the provenance of release r and stores the provenance's digest in r. It returns an
// index that holds the release and the provenance.
func newIndex(r *manifest.Release, spec Spec, builder ed25519.PrivateKey) (*index, error) {
	p := provenanceOf(r, cmp.Or(spec.Tool, defaultTool()), spec.Source)
	if len(p.Tool) > MaxSourceBytes || len(p.Source) > MaxSourceBytes {
		return nil, fmt.Errorf("build release: the tool name or source revision exceeds %d bytes", MaxSourceBytes)
	}
	if err := envelope.Fits(envelope.Builder, p); err != nil {
		return nil, fmt.Errorf("build release: %w", err)
	}
	x := &index{Format: Format, Provenance: p.seal(builder).Encode()}
	r.Provenance = manifest.Sum(x.Provenance)
	x.Release = r.Encode()
	if len(x.Release) > manifest.MaxReleaseBytes {
		return nil, fmt.Errorf("build release: %w: %d bytes encoded, the limit is %d; use fewer variants, or shorter --run commands",
			canonical.ErrTooLarge, len(x.Release), manifest.MaxReleaseBytes)
	}
	return x, nil
}
