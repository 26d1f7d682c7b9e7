package bundle

import (
	"cmp"
	"slices"
	"strings"
)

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
