package releasecmd

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/lockfile"
)

type pins = map[string][]string

// recordedVariant returns a variant whose image has the given records.
func recordedVariant(t *testing.T, name string, system syspkg.Record, locks ...lockfile.File) bundle.VariantSpec {
	v := bundle.VariantSpec{Name: name, Path: t.TempDir(), Match: map[string]string{"model": name}}
	err := os.WriteFile(filepath.Join(v.Path, "map"), []byte(name), 0o644)
	require.NoError(t, err)
	if system.Packages != nil {
		v.Packages, err = system.Encode()
		require.NoError(t, err)
	}
	if locks != nil {
		v.Locks, err = lockfile.Encode(locks)
		require.NoError(t, err)
	}
	return v
}

func buildStar(t *testing.T, version string, variants ...bundle.VariantSpec) string {
	star := filepath.Join(t.TempDir(), version+".star")
	_, err := bundle.Build(t.Context(), bundle.Spec{Component: "app", Version: version, Counter: 1, Variants: variants}, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), star, nil)
	require.NoError(t, err)
	return star
}

// runRelease runs a subcommand of "starling release".
func runRelease(t *testing.T, args ...string) (stdout, stderr string, err error) {
	var out, notes bytes.Buffer
	cmd := NewRelease(&cli.Env{Out: &out, Err: &notes})
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(args)
	err = cmd.ExecuteContext(t.Context())
	return out.String(), notes.String(), err
}

// validSBOM checks text against the published schema, which the library's module contains.
func validSBOM(t *testing.T, text string) (bom cdx.BOM) {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/CycloneDX/cyclonedx-go").Output()
	require.NoError(t, err)
	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat()
	const base = "http://cyclonedx.org/schema/"
	for _, name := range []string{"bom-1.6", "spdx", "jsf-0.82"} {
		files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "schema", name+".schema*.json"))
		require.NoError(t, err)
		require.Len(t, files, 1)
		data, err := os.ReadFile(files[0])
		require.NoError(t, err)
		doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(data))
		require.NoError(t, err)
		require.NoError(t, compiler.AddResource(base+name+".schema.json", doc))
	}
	schema, err := compiler.Compile(base + "bom-1.6.schema.json")
	require.NoError(t, err)
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	require.NoError(t, err)
	require.NoError(t, schema.Validate(doc))
	require.NoError(t, json.Unmarshal([]byte(text), &bom))
	return bom
}

func TestSBOM(t *testing.T) {
	pip := lockfile.File{Path: "requirements.txt", Kind: "pip", Packages: pins{"numpy": {"2.1.0"}, "lidar": {"1.x"}, "rich": {">=13"}}, Unpinned: []string{"lidar", "rich"}}
	uv := lockfile.File{Path: "uv.lock", Kind: "pip", Packages: pins{"numpy": {"2.1.0"}}}
	proj := syspkg.Package{Name: "libproj25", Version: "1:9.3.0+ds-1", Libraries: []string{"libproj.so.25"}, Constraints: []syspkg.Constraint{{Relation: ">=", Version: "1:9.3"}}}
	star := buildStar(t, "1.0",
		recordedVariant(t, "mk1", syspkg.Record{Distribution: "debian", Packages: []syspkg.Package{proj, {Name: "gpsd"}, {Libraries: []string{"libcuda.so.1"}, Optional: true}}}, uv,
			lockfile.File{Path: "go.mod", Kind: "go", Packages: pins{"a.org/Up/v2": {"v2.0.0"}, "a.org/b": {"a local directory"}, "a.org/c": {"a.org/fork v1.1.0"}}},
			lockfile.File{Path: "Cargo.lock", Kind: "cargo", Packages: pins{"imu": {"0.3.0", "0.3.0 git 0123456789ab"}}},
			lockfile.File{Path: "package-lock.json", Kind: "npm", Packages: pins{"@ros/bridge": {"1.4.1"}, "d": {"1.0.tgz"}, "g": {"git 0123456789ab"}}}),
		recordedVariant(t, "mk2", syspkg.Record{Packages: []syspkg.Package{{Name: "libproj25", Version: "9.1.1"}}}, pip, uv),
		recordedVariant(t, "mk3", syspkg.Record{Distribution: "debian", Packages: []syspkg.Package{{Name: "gpsd", Optional: true}}}, lockfile.File{Path: "Cargo.lock", Kind: "cargo", Error: "line 1"}))
	text, warnings, err := runRelease(t, "sbom", star)
	require.NoError(t, err)
	const unscannable = "warning: app 1.0 (variant mk%d) does not record the distribution or the sources of its system packages, so scanners may skip them; " +
		"build with --packages-from ROBOT, or with that machine's file /var/lib/dpkg/status\n"
	require.Equal(t, fmt.Sprintf(unscannable+unscannable, 1, 2)+`warning: requirements.txt does not pin lidar, rich, so the SBOM lacks those versions
warning: lockfile Cargo.lock could not be read during the build, so the SBOM lacks its dependencies: line 1
`, warnings)

	bom, variants := validSBOM(t, text), pins{}
	require.Equal(t, cdx.Dependency{Ref: "release", Dependencies: &[]string{"variant:mk1", "variant:mk2", "variant:mk3"}}, (*bom.Dependencies)[0])
	for _, d := range (*bom.Dependencies)[1:] {
		for _, ref := range *d.Dependencies {
			variants[ref] = append(variants[ref], strings.TrimPrefix(d.Ref, "variant:"))
		}
	}
	var got []string
	for _, c := range *bom.Components {
		line := fmt.Sprintf("%s|%s|%s|%s|%v", c.Name, c.Version, c.PackageURL, c.Scope, variants[c.BOMRef])
		for _, p := range *c.Properties {
			line += "|" + strings.TrimPrefix(p.Name, "starling:") + "=" + p.Value
		}
		got = append(got, line)
	}
	require.Len(t, variants, len(got), "references are unique and resolve")
	require.Equal(t, []string{
		"imu|0.3.0|pkg:cargo/imu@0.3.0||[mk1]|lockfile=Cargo.lock",
		"imu|0.3.0|pkg:cargo/imu@0.3.0||[mk1]|locked-as=git 0123456789ab|lockfile=Cargo.lock",
		"gpsd||pkg:deb/debian/gpsd|required|[mk1 mk3]|provided-by=system",
		"libproj25|1:9.3.0+ds-1|pkg:deb/debian/libproj25@1:9.3.0%2Bds-1|required|[mk1]|provided-by=system|library=libproj.so.25|constraint=>= 1:9.3 (variant mk1)",
		"a.org/Up/v2|v2.0.0|pkg:golang/a.org/Up/v2@v2.0.0||[mk1]|lockfile=go.mod",
		"a.org/b||pkg:golang/a.org/b||[mk1]|locked-as=a local directory|lockfile=go.mod",
		"a.org/fork|v1.1.0|pkg:golang/a.org/fork@v1.1.0||[mk1]|locked-as=replaces a.org/c|lockfile=go.mod",
		"@ros/bridge|1.4.1|pkg:npm/%40ros/bridge@1.4.1||[mk1]|lockfile=package-lock.json",
		"d||pkg:npm/d||[mk1]|locked-as=1.0.tgz|lockfile=package-lock.json",
		"g||pkg:npm/g||[mk1]|locked-as=git 0123456789ab|lockfile=package-lock.json",
		"lidar||pkg:pypi/lidar||[mk2]|locked-as=1.x|lockfile=requirements.txt",
		"numpy|2.1.0|pkg:pypi/numpy@2.1.0||[mk1 mk2]|lockfile=uv.lock|lockfile=requirements.txt",
		"rich||pkg:pypi/rich||[mk2]|locked-as=>=13|lockfile=requirements.txt",
		"libcuda.so.1|||optional|[mk1]|provided-by=system|library=libcuda.so.1",
		"libproj25|9.1.1||required|[mk2]|provided-by=system",
	}, got)
	for i, want := range []cdx.CompositionAggregate{"unknown", "incomplete", "incomplete"} {
		require.Equal(t, want, (*bom.Compositions)[i].Aggregate)
	}
	again, _, err := runRelease(t, "sbom", star)
	require.NoError(t, err)
	require.Equal(t, text, again)

	bare := recordedVariant(t, "all", syspkg.Record{})
	text, warnings, err = runRelease(t, "sbom", buildStar(t, "1.1", bare))
	require.NoError(t, err)
	require.Contains(t, warnings, "app 1.1 records no lockfiles and no system packages")
	empty := validSBOM(t, text)
	require.Empty(t, *empty.Components)
	require.EqualValues(t, "incomplete", (*empty.Compositions)[0].Aggregate)
	require.NotEqual(t, bom.SerialNumber, empty.SerialNumber)

	bare.Locks = []byte(`{"format":2}`)
	text, _, err = runRelease(t, "sbom", buildStar(t, "1.2", bare))
	require.ErrorContains(t, err, "update Starling")
	require.Empty(t, text)
}

func TestShowAndDiffListSystemPackages(t *testing.T) {
	with := func(version string, packages ...syspkg.Package) string {
		r := syspkg.Record{Packages: packages}
		return buildStar(t, version, recordedVariant(t, "mk1", r), recordedVariant(t, "mk2", r))
	}
	proj := syspkg.Package{Name: "libproj25", Version: "9.3.0", Constraints: []syspkg.Constraint{{Relation: ">=", Version: "9.3"}}}
	none := with("0.9")
	old := with("1.0", syspkg.Package{Name: "libproj25", Version: "9.1.1"}, syspkg.Package{Name: "gpsd", Version: "3.22"})
	fresh := with("1.1", proj, syspkg.Package{Libraries: []string{"libcuda.so.1"}})
	const list = "System packages: libcuda.so.1 unknown version, libproj25 9.3.0 (>= 9.3)"
	for want, args := range map[string][]string{
		list + "\n":                                            {"show", fresh},
		list + "; unchanged since 1.1\n":                       {"diff", fresh, fresh},
		list + "; 0.9 records no system ":                      {"diff", none, fresh},
		"System packages: none; since 1.0: 0 added, 2 removed": {"diff", old, none},
		list + `; since 1.0: 1 added, 1 removed, 1 changed
  removed   system   gpsd           3.22
  added     system   libcuda.so.1   unknown version
  changed   system   libproj25      9.1.1 → 9.3.0 (>= 9.3)
`: {"diff", old, fresh},
	} {
		text, _, err := runRelease(t, args...)
		require.NoError(t, err)
		require.Contains(t, text, want)
	}
}
