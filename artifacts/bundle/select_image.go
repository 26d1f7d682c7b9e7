package bundle

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

const (
	// maxDocument bounds the size of an OCI index, manifest or config, as registries do.
	maxDocument = 4 << 20
	// maxNested bounds the nesting depth of indexes.
	maxNested = 4
	// tagAnnotation holds the tag of an image in a layout's index (image-spec, annotations.md).
	// nameAnnotation holds its full name, such as "docker.io/library/nav:1.5", in layouts written
	// by docker or buildx.
	tagAnnotation  = "org.opencontainers.image.ref.name"
	nameAnnotation = "io.containerd.image.name"
)

var (
	// ErrPlatforms is returned for an OCI layout that does not contain exactly one image for the
	// requested platform. The error text lists the available platforms.
	ErrPlatforms = errors.New("no unique container image for the platform")
	// ErrTags is returned for an OCI layout that contains several images for the platform, or none
	// with the requested tag. The error text lists the tags to use in PATH:TAG.
	ErrTags = errors.New("select an image with PATH:TAG")

	errNoLayers = errors.New("no container image with layers found")
)

// maxListed bounds the number of images in all indexes of a layout.
const maxListed = 1000

// An imageSelector selects one image of a layout. An empty platform or tag matches any image.
type imageSelector struct {
	open          blobs
	platform, tag string
	candidates    []candidate // without duplicate digests
	notice        string      // describes an implicit choice, for a warning
}

// A candidate is one image of a layout.
type candidate struct {
	descriptor
	platform ociPlatform
	tags     []string // the tags under which the layout lists it
}

// pick returns the manifest of the selected image, given the layout's index.
func (c *imageSelector) pick(index *io.SectionReader) (*document, error) {
	d, err := readDocument(index)
	if err != nil {
		return nil, err
	}
	tagged := d.Manifests
	if c.tag != "" {
		tagged = slices.DeleteFunc(slices.Clone(tagged), func(m descriptor) bool { return !m.hasTag(c.tag) })
	}
	if err := c.list(tagged, "", 0); err != nil {
		return nil, err
	}
	if len(tagged) == 0 && len(d.Manifests) > 0 {
		c.tag = ""
		if err := c.list(d.Manifests, "", 0); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("tag not found (available: %s): %w", tags(c.candidates), ErrTags)
	}
	m, err := c.choose()
	if err != nil {
		return nil, err
	}
	return c.read(&m.descriptor)
}

// displayName returns the name of an image as users type it: "nav:1.5", or only its tag.
func (d *descriptor) displayName() string {
	return cmp.Or(strings.TrimPrefix(strings.TrimPrefix(d.Annotations[nameAnnotation], "docker.io/"), "library/"), d.Annotations[tagAnnotation])
}

// hasTag reports whether tag identifies the image, with or without the repository name.
func (d *descriptor) hasTag(tag string) bool {
	return tag == d.Annotations[tagAnnotation] || tag == d.Annotations[nameAnnotation] || tag == d.displayName()
}

// list adds the images of an index as candidates. Images in a nested index inherit its tag.
func (c *imageSelector) list(all []descriptor, tag string, depth int) error {
	if depth > maxNested {
		return fmt.Errorf("image indexes nested %d levels deep are not supported", depth)
	}
	for _, d := range all {
		if d.Platform.OS == "unknown" { // an attestation, not an image
			continue
		}
		own := tag
		if depth == 0 {
			own = d.displayName()
		}
		platform := d.Platform
		if platform.unknown() || strings.Contains(d.MediaType, ".index.") || strings.Contains(d.MediaType, ".list.") {
			doc, err := c.read(&d)
			if err != nil {
				return err
			}
			if len(doc.Manifests) > 0 {
				if err := c.list(doc.Manifests, own, depth+1); err != nil {
					return err
				}
				continue
			}
			if platform, err = c.configPlatform(doc); err != nil {
				return err
			}
		}
		if err := c.add(candidate{descriptor: d, platform: platform}, own); err != nil {
			return err
		}
	}
	return nil
}

// configPlatform returns the platform from an image's config. Most tools omit the platform from the
// index if there is only one image.
func (c *imageSelector) configPlatform(m *document) (ociPlatform, error) {
	if m.Config.Digest == "" {
		return ociPlatform{}, nil
	}
	r, err := m.Config.open(c.open)
	if err != nil {
		return ociPlatform{}, err
	}
	config, err := readDocument(r)
	if err != nil { // not an image: other artifacts have their own config formats
		return ociPlatform{}, nil
	}
	return config.ociPlatform, nil
}

func (c *imageSelector) add(l candidate, tag string) error {
	i := slices.IndexFunc(c.candidates, func(o candidate) bool { return o.Digest == l.Digest })
	if i < 0 {
		i, c.candidates = len(c.candidates), append(c.candidates, l)
	}
	if len(c.candidates) > maxListed {
		return fmt.Errorf("more than %d container images found", maxListed)
	}
	if tag != "" && !slices.Contains(c.candidates[i].tags, tag) {
		c.candidates[i].tags = append(c.candidates[i].tags, tag)
	}
	return nil
}

// choose returns the container image that matches the requested platform. It fails unless it can
// select exactly one image. An image that declares no platform is accepted only if it is the only
// image in the layout, or if no platform was requested.
func (c *imageSelector) choose() (*candidate, error) {
	want := parsePlatform(c.platform)
	var fit []candidate
	var have []string
	for _, l := range c.candidates {
		have = append(have, l.platform.String())
		if c.platform == "" || want.distance(l.platform) >= 0 || l.platform.unknown() && len(c.candidates) == 1 {
			fit = append(fit, l)
		}
	}
	slices.Sort(have)
	if want.Variant != "" {
		fit = want.nearest(fit)
	}
	several := slices.ContainsFunc(fit, func(l candidate) bool { return len(l.tags) > 0 && !slices.Equal(l.tags, fit[0].tags) })
	if near := want.nearest(fit); c.platform != "" && !several && len(near) == 1 && len(fit) > 1 {
		c.notice = fmt.Sprintf("contains several images (%s), and the release uses the image for %s", strings.Join(have, ", "), near[0].platform)
		fit = near
	}
	switch {
	case len(c.candidates) == 0:
		return nil, errNoLayers
	case len(fit) == 1:
		return &fit[0], nil
	case several:
		return nil, fmt.Errorf("several images found (%s): %w", tags(fit), ErrTags)
	case c.platform == "":
		return nil, fmt.Errorf("%w (available: %s); select one with the variant's platform= label", ErrPlatforms, strings.Join(have, ", "))
	}
	return nil, fmt.Errorf("%w (available: %s): found %d images for %s", ErrPlatforms, strings.Join(have, ", "), len(fit), c.platform)
}

// tags formats the tags of the images with their platforms.
func tags(all []candidate) string {
	var out []string
	for _, l := range all {
		for _, t := range l.tags {
			out = append(out, fmt.Sprintf("%s (%s)", t, l.platform))
		}
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// read returns an index, manifest or config.
func (c *imageSelector) read(d *descriptor) (*document, error) {
	r, err := d.open(c.open)
	if err != nil {
		return nil, err
	}
	return readDocument(r)
}

func readDocument(r *io.SectionReader) (*document, error) {
	if r.Size() > maxDocument {
		return nil, fmt.Errorf("the image index or manifest is too large (%d bytes)", r.Size())
	}
	var d document
	if err := json.NewDecoder(io.NewSectionReader(r, 0, r.Size())).Decode(&d); err != nil {
		return nil, fmt.Errorf("cannot parse the image index or manifest: %w", err)
	}
	return &d, nil
}

// An ociPlatform is the platform that an image is for (image-spec, image-index.md).
type ociPlatform struct {
	OS           string `json:"os"`
	Architecture string `json:"architecture"`
	Variant      string `json:"variant"` // CPU variant, such as "v7"
}

// parsePlatform parses "linux/arm64" or "linux/arm/v7". Like container runtimes, it also accepts
// common aliases such as "arm64/v8", "aarch64" and "linux/armhf".
func parsePlatform(platform string) ociPlatform {
	os, rest, _ := strings.Cut(platform, "/")
	if arch, ok := archAliases[strings.ToLower(os)]; ok {
		os, rest = "linux", cmp.Or(rest, arch.Variant)
		return ociPlatform{os, arch.Architecture, rest}
	}
	arch, variant, _ := strings.Cut(rest, "/")
	if p, ok := archAliases[strings.ToLower(arch)]; ok {
		return ociPlatform{os, p.Architecture, cmp.Or(variant, p.Variant)}
	}
	return ociPlatform{os, arch, variant}
}

// archAliases maps the common names of architectures to their OCI names.
var archAliases = map[string]ociPlatform{
	"amd64": {Architecture: "amd64"}, "x86_64": {Architecture: "amd64"}, "x86-64": {Architecture: "amd64"},
	"386": {Architecture: "386"}, "i386": {Architecture: "386"}, "i686": {Architecture: "386"},
	"arm64": {Architecture: "arm64"}, "aarch64": {Architecture: "arm64"}, "riscv64": {Architecture: "riscv64"},
	"arm": {Architecture: "arm"}, "armhf": {Architecture: "arm", Variant: "v7"}, "armv7l": {Architecture: "arm", Variant: "v7"},
	"armel": {Architecture: "arm", Variant: "v6"}, "armv6l": {Architecture: "arm", Variant: "v6"},
}

// defaultVariants holds the CPU variant that container runtimes assume for an image that declares
// none. For other architectures, different variants are incompatible.
var defaultVariants = map[string]string{"arm": "v7", "arm64": "v8", "amd64": "v1"}

// compatibleVariants returns the CPU variants whose programs run on s, best first.
func (s ociPlatform) compatibleVariants() []string {
	all := map[string][]string{"arm": {"v8", "v7", "v6", "v5"}, "arm64": {"v9", "v8"}, "amd64": {"v4", "v3", "v2", "v1"}}[s.Architecture]
	return all[max(slices.Index(all, s.effectiveVariant()), 0):]
}

// effectiveVariant returns the declared CPU variant, or else the default variant.
func (s ociPlatform) effectiveVariant() string {
	switch {
	case s.Variant == "":
		return defaultVariants[s.Architecture]
	case s.Variant[0] != 'v':
		return "v" + s.Variant
	}
	return s.Variant
}

func (s ociPlatform) unknown() bool { return s.OS == "" && s.Architecture == "" }

// String returns "linux/arm64" or "linux/arm/v6". It omits the default variant, except for arm.
func (s ociPlatform) String() string {
	text := s.OS + "/" + s.Architecture
	if s.Variant != "" && (s.Architecture == "arm" || s.effectiveVariant() != defaultVariants[s.Architecture]) {
		text += "/" + s.effectiveVariant()
	}
	return text
}

// newerProcessor is the rank that ociPlatform.distance gives to an image for a newer CPU variant,
// when no CPU variant was requested. The value is high, so that such an image is only a last
// resort. The image is not rejected, because the robots may have that CPU.
const newerProcessor = 9

// distance ranks how well an image built for platform o suits platform s. Zero is the best match. A
// negative value means that the image does not run on s.
func (s ociPlatform) distance(o ociPlatform) int {
	if s.OS != o.OS || s.Architecture != o.Architecture {
		return -1
	}
	i := slices.Index(append([]string{s.effectiveVariant()}, s.compatibleVariants()...), o.effectiveVariant())
	if i < 0 && s.Variant == "" {
		return newerProcessor
	}
	return i
}

// nearest returns the container images that best match platform s. If no image runs on s, it
// returns all images.
func (s ociPlatform) nearest(all []candidate) (out []candidate) {
	for best := 0; len(out) == 0 && best <= newerProcessor; best++ {
		for _, l := range all {
			if s.distance(l.platform) == best {
				out = append(out, l)
			}
		}
	}
	if len(out) == 0 {
		return all
	}
	return out
}
