package main

import (
	"bytes"
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"uuid"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/package-url/packageurl-go"
)

// A dependency is third-party code in the programs.
type dependency struct {
	kind          string // the type of its package URL
	name, version string
	licences      map[string]bool // the distinct texts of its licences and notices
}

// dependencies holds dependencies by name.
type dependencies map[string]*dependency

func (d dependencies) add(kind, name, version string, licences ...string) {
	if d[name] == nil {
		d[name] = &dependency{kind, name, version, map[string]bool{}}
	}
	for _, text := range licences {
		d[name].licences[strings.TrimSpace(text)] = true
	}
}

func (d dependencies) merge(other dependencies) {
	for _, o := range other {
		d.add(o.kind, o.name, o.version, slices.Collect(maps.Keys(o.licences))...)
	}
}

// findDependencies returns the Go modules, the standard library and the web page's libraries that
// are compiled into the programs for a target.
func findDependencies(c compiler, t target) (dependencies, error) {
	found := dependencies{}
	if err := found.addGo(c, t); err != nil {
		return nil, fmt.Errorf("list the Go modules: %w", err)
	}
	if err := found.addWebPage(c.repo); err != nil {
		return nil, fmt.Errorf("list the libraries of the web page: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if len(found[name].licences) == 0 {
			return nil, fmt.Errorf("%s has no licence file, so it may not be distributed\nhint: \"go mod why -m %[1]s\" shows which package needs it", name)
		}
	}
	return found, nil
}

func (d dependencies) addGo(c compiler, t target) error {
	toolchain, err := c.run(t, "env", "GOVERSION")
	if err != nil {
		return err
	}
	listed, err := c.run(t, append([]string{"list", "-deps", "-json=Dir,Root,Module"}, programs...)...)
	if err != nil {
		return err
	}
	for list := json.NewDecoder(strings.NewReader(listed)); list.More(); {
		var p struct {
			Dir, Root string
			Module    *struct {
				Path, Version string
				Main          bool
			}
		}
		if err := list.Decode(&p); err != nil {
			return err
		}
		name, version := "stdlib", strings.TrimPrefix(toolchain, "go") // as vulnerability scanners name it
		if p.Module != nil {
			if p.Module.Main {
				continue
			}
			name, version = p.Module.Path, p.Module.Version
		}
		licences, err := licencesAbove(p.Dir, p.Root)
		if err != nil {
			return err
		}
		d.add(packageurl.TypeGolang, name, version, licences...)
	}
	return nil
}

var licenceName = regexp.MustCompile(`(?i)^((un)?licen[sc]e|copying|notice|patents)`)

// licencesAbove reads the licence files in dir and in its parents, up to root. A module may contain
// packages that have licences of their own.
func licencesAbove(dir, root string) (texts []string, err error) {
	for {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if e.IsDir() || !licenceName.MatchString(e.Name()) || path.Ext(e.Name()) == ".go" {
				continue
			}
			text, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			texts = append(texts, string(text))
		}
		if root == "" || len(dir) <= len(root) {
			return texts, nil
		}
		dir = filepath.Dir(dir)
	}
}

// addWebPage adds the npm packages in the web page. The page's build writes their licences to a
// file, each below a line "== NAME".
func (d dependencies) addWebPage(repo repository) error {
	licences, err := os.ReadFile(repo.path("cmd/internal/ui/dist/licences.txt"))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(repo.path("cmd/internal/ui/web/package-lock.json"))
	if err != nil {
		return err
	}
	var lock struct {
		Packages map[string]struct{ Version string }
	}
	if err := json.Unmarshal(text, &lock); err != nil {
		return fmt.Errorf("package-lock.json: %w", err)
	}
	for _, section := range strings.Split("\n"+string(licences), "\n== ")[1:] {
		name, licence, _ := strings.Cut(section, "\n")
		locked, ok := lock.Packages["node_modules/"+name]
		if !ok {
			return fmt.Errorf("package-lock.json lacks %s", name)
		}
		d.add(packageurl.TypeNPM, name, locked.Version, licence)
	}
	return nil
}

// notices returns the licences of all dependencies.
func (d dependencies) notices() []byte {
	out := []byte("Starling's programs contain the following third-party software. \"stdlib\" is the Go runtime\nand standard library.\n")
	for _, name := range slices.Sorted(maps.Keys(d)) {
		texts := slices.Sorted(maps.Keys(d[name].licences))
		out = fmt.Appendf(out, "\n======== %s %s\n\n%s\n", name, d[name].version, strings.Join(texts, "\n\n--------\n\n"))
	}
	return out
}

// sbom returns the software bill of materials in the CycloneDX format.
func (d dependencies) sbom(version string) ([]byte, error) {
	var components []cdx.Component
	identity := version
	for _, name := range slices.Sorted(maps.Keys(d)) {
		dep := d[name]
		namespace, base := path.Split(name)
		url := packageurl.NewPackageURL(dep.kind, strings.TrimSuffix(namespace, "/"), base, dep.version, nil, "").ToString()
		components = append(components, cdx.Component{BOMRef: url, Type: cdx.ComponentTypeLibrary, Name: name, Version: dep.version, PackageURL: url})
		identity += " " + url
	}
	bom := cdx.NewBOM()
	bom.SerialNumber, bom.Components = serialNumber(identity), &components
	bom.Metadata = &cdx.Metadata{Component: &cdx.Component{Type: cdx.ComponentTypeApplication, Name: "starling", Version: version}}
	var out bytes.Buffer
	err := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_5)
	return out.Bytes(), err
}

// serialNumber returns a name-based UUID (RFC 9562, version 5). An attestation of an SBOM needs a
// serial number, and a random one would make two builds differ.
func serialNumber(name string) string {
	u := sha1.Sum(append(make([]byte, 16), name...))
	u[6], u[8] = u[6]&0x0f|0x50, u[8]&0x3f|0x80
	return "urn:uuid:" + uuid.UUID(u[:16]).String()
}
