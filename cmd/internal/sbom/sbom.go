// Package sbom writes the software bill of materials of a release as CycloneDX JSON.
//
// The release is the subject of the document, and its variants are its parts. Each variant depends on
// the packages in its lock files and on its system packages. The document depends only on the release,
// so it has no timestamp.
package sbom

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"uuid"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/package-url/packageurl-go"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/cmd/internal/lockfile"
)

// Records holds what one image records about its dependencies.
type Records struct {
	Locks  []lockfile.File
	System syspkg.Record
}

// A Document is an encoded SBOM.
type Document struct {
	JSON     []byte
	Packages int
	Warnings []string // the known gaps
}

// purlTypes maps the kinds of lock files to the types of package URLs.
var purlTypes = map[string]string{"go": packageurl.TypeGolang, "cargo": packageurl.TypeCargo, "pip": packageurl.TypePyPi, "npm": packageurl.TypeNPM, "conda": packageurl.TypeConda}

// New returns the SBOM of rel. records has an element for each variant of rel, in the same order.
func New(rel *manifest.Release, records []Records) (*Document, error) {
	doc, all := &Document{Warnings: []string{}}, packages{}
	subject := &cdx.Component{BOMRef: "release", Type: cdx.ComponentTypeApplication, Name: rel.Component, Version: rel.Version}
	addProperty(subject, "digest", rel.Digest().String())
	addProperty(subject, "counter", strconv.FormatUint(rel.Counter, 10))
	var variants []cdx.Component
	var variantRefs []string
	var compositions []cdx.Composition
	graph := []cdx.Dependency{{Ref: subject.BOMRef, Dependencies: &variantRefs}}
	for i, v := range rel.Variants {
		part := cdx.Component{BOMRef: "variant:" + v.Name, Type: cdx.ComponentTypeApplication, Name: rel.Component + human.VariantSuffix(v.Name), Version: rel.Version}
		addProperty(&part, "image", v.Manifest.String())
		addProperty(&part, "robots", human.FormatLabels(v.Match))
		if s := records[i].System; slices.ContainsFunc(s.Packages, func(p syspkg.Package) bool { return p.Version != "" && (p.Source == "" || s.Release == "") }) {
			doc.Warnings = append(doc.Warnings, rel.Component+" "+rel.Version+human.VariantSuffix(v.Name)+" does not record the distribution or the sources of its "+
				"system packages, so scanners may skip them; build with --packages-from ROBOT, or with that machine's file /var/lib/dpkg/status")
		} else if names := withoutURL(s); len(names) > 0 {
			doc.Warnings = append(doc.Warnings, fmt.Sprintf("%s %s%s does not record the package or the distribution of %s, so the SBOM has no package URL for "+
				"scanners; build with --packages-from ROBOT", rel.Component, rel.Version, human.VariantSuffix(v.Name), human.JoinFirst(names, 8, ", ")))
		}
		// An image can always contain software that no record lists, so no list is known to be complete.
		aggregate := cdx.CompositionAggregateUnknown
		for _, gap := range records[i].gaps(rel, v) {
			aggregate = cdx.CompositionAggregateIncomplete
			addProperty(&part, "incomplete", gap)
			doc.Warnings = lists.AppendNew(doc.Warnings, gap)
		}
		if refs := all.add(records[i], v.Name); len(refs) > 0 { // an empty list would mean "has no dependencies"
			graph = append(graph, cdx.Dependency{Ref: part.BOMRef, Dependencies: &refs})
		}
		variants, variantRefs = append(variants, part), append(variantRefs, part.BOMRef)
		compositions = append(compositions, cdx.Composition{Aggregate: aggregate, Dependencies: &[]cdx.BOMReference{cdx.BOMReference(part.BOMRef)}})
	}
	components := []cdx.Component{}
	for _, ref := range slices.Sorted(maps.Keys(all)) {
		components = append(components, *all[ref])
	}
	subject.Components = &variants
	bom := &cdx.BOM{
		JSONSchema: "http://cyclonedx.org/schema/bom-1.6.schema.json", BOMFormat: cdx.BOMFormat, SpecVersion: cdx.SpecVersion1_6,
		SerialNumber: serialNumber(rel.Digest()), Version: 1,
		Metadata:   &cdx.Metadata{Component: subject, Tools: &cdx.ToolsChoice{Components: &[]cdx.Component{{Type: cdx.ComponentTypeApplication, Name: "starling"}}}},
		Components: &components, Dependencies: &graph, Compositions: &compositions,
	}
	var out bytes.Buffer
	if err := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true).SetEscapeHTML(false).Encode(bom); err != nil {
		return nil, fmt.Errorf("encode the SBOM: %w", err)
	}
	doc.JSON, doc.Packages = out.Bytes(), len(components)
	return doc, nil
}

// gaps describes the dependencies of variant v that are known to be missing from r.
func (r Records) gaps(rel *manifest.Release, v manifest.Variant) (out []string) {
	name := rel.Component + " " + rel.Version + human.VariantSuffix(v.Name)
	if len(r.Locks) == 0 && len(r.System.Packages) == 0 {
		out = append(out, name+" records no lockfiles and no system packages, so the SBOM lists no dependencies for it; to record a lockfile, build with --lockfile FILE")
	}
	if v.Driver == manifest.ContainerDriver || v.Driver == manifest.ComposeDriver {
		out = append(out, name+" runs in containers, and the SBOM does not list the packages of their base images")
	}
	for _, f := range r.Locks {
		if f.Error != "" {
			out = append(out, fmt.Sprintf("lockfile %s could not be read during the build, so the SBOM lacks its dependencies: %s", f.Path, f.Error))
		} else if len(f.Unpinned) > 0 {
			out = append(out, fmt.Sprintf("%s does not pin %s, so the SBOM lacks those versions", f.Path, human.JoinFirst(f.Unpinned, 8, ", ")))
		}
	}
	return out
}

// packages holds the components by reference. Variants and lock files share equal packages.
type packages map[string]*cdx.Component

// add adds the packages of a variant, and returns their sorted references.
func (all packages) add(r Records, variant string) (refs []string) {
	component := func(ref, name, version, purl string) *cdx.Component {
		if refs = append(refs, ref); all[ref] == nil {
			all[ref] = &cdx.Component{BOMRef: ref, Type: cdx.ComponentTypeLibrary, Name: name, Version: version, PackageURL: purl}
		}
		return all[ref]
	}
	for _, f := range r.Locks {
		for _, d := range f.Dependencies() {
			// Normalize is not called, because it would lower the case of Go's case-sensitive paths.
			namespace, name := path.Split(d.Name)
			purl := packageurl.NewPackageURL(cmp.Or(purlTypes[f.Kind], packageurl.TypeGeneric), namespace, name, d.Version, nil, "").ToString()
			c := component(strings.TrimSpace(purl+" "+d.Detail), d.Name, d.Version, purl)
			addProperty(c, "locked-as", d.Detail)
			addProperty(c, "lockfile", f.Path)
		}
	}
	if s := r.System; s.Distribution != "" && s.Release != "" {
		purl := packageurl.NewPackageURL(packageurl.TypeGeneric, "", s.Distribution, s.Release, nil, "").ToString()
		component("os:"+s.Distribution+"-"+s.Release, s.Distribution, s.Release, purl).Type = cdx.ComponentTypeOS
	}
	for _, p := range r.System.Packages {
		purl := systemURL(r.System, p)
		c := component(cmp.Or(purl, strings.TrimSpace("system:"+p.Label()+" "+p.Version)), p.Label(), p.Version, purl)
		c.Description = "Provided by the robot's system, and not part of the release."
		if p.Version != "" {
			c.Description += " The release was tested with this version."
		}
		if c.Scope = cmp.Or(c.Scope, cdx.ScopeOptional); !p.Optional {
			c.Scope = cdx.ScopeRequired
		}
		addProperty(c, "provided-by", "system")
		if name, version, _ := strings.Cut(p.Source, "@"); name != "" { // Trivy ignores the qualifier upstream
			addNamed(c, "aquasecurity:trivy:SrcName", name)
			addNamed(c, "aquasecurity:trivy:SrcVersion", cmp.Or(version, p.Version))
		}
		for _, library := range p.Libraries {
			addProperty(c, "library", library)
		}
		for _, constraint := range p.Constraints {
			addProperty(c, "constraint", constraint.String()+human.VariantSuffix(variant))
		}
	}
	slices.Sort(refs)
	return slices.Compact(refs)
}

// withoutURL returns the labels of the system packages and libraries that have no package URL.
func withoutURL(r syspkg.Record) (names []string) {
	for _, p := range r.Packages {
		if systemURL(r, p) == "" {
			names = append(names, p.Label())
		}
	}
	return names
}

// systemURL returns the URL of a Debian package, or "" if its distribution is unknown. Scanners look up
// vulnerabilities by the distribution's release and the source package.
func systemURL(r syspkg.Record, p syspkg.Package) string {
	if p.Name == "" || r.Distribution == "" {
		return ""
	}
	var qualifiers packageurl.Qualifiers
	if r.Release != "" {
		qualifiers = append(qualifiers, packageurl.Qualifier{Key: "distro", Value: r.Distribution + "-" + r.Release})
	}
	if p.Source != "" && p.Source != p.Name {
		qualifiers = append(qualifiers, packageurl.Qualifier{Key: "upstream", Value: p.Source})
	}
	return packageurl.NewPackageURL(packageurl.TypeDebian, r.Distribution, p.Name, p.Version, qualifiers, "").ToString()
}

// addProperty adds the property "starling:name" to c, unless the value is empty or already present.
func addProperty(c *cdx.Component, name, value string) { addNamed(c, "starling:"+name, value) }

func addNamed(c *cdx.Component, name, value string) {
	p, list := cdx.Property{Name: name, Value: value}, cmp.Or(c.Properties, &[]cdx.Property{})
	if value != "" && !slices.Contains(*list, p) {
		c.Properties, *list = list, append(*list, p)
	}
}

// serialNumber derives a name-based UUID (RFC 4122, version 5, in the nil namespace) from a digest.
func serialNumber(release manifest.Digest) string {
	u := sha1.Sum(append(make([]byte, 16), release.String()...))
	u[6], u[8] = u[6]&0x0f|0x50, u[8]&0x3f|0x80
	return "urn:uuid:" + uuid.UUID(u[:16]).String()
}
