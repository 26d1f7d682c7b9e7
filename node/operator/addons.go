package operator

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

var (
	// addonPackage captures the package that contains a path. The innermost one counts.
	addonPackage = regexp.MustCompile(`^(?:.*/)?(?:node_modules|site-packages|dist-packages)/((?:@[^/]+/)?[^/.]+)`)
	// platformSuffix matches the end of a name such as @img/sharp-linux-arm64. Such packages are alternatives.
	platformSuffix = regexp.MustCompile(`[-/](linux|darwin|win32|android|freebsd).*`)
	pythonAddon    = regexp.MustCompile(`\.(abi3|cpython-[^/.]+)\.so$`)
)

// isAddon reports whether p is named like a Node.js addon or a Python extension module.
func isAddon(p string) bool {
	return strings.HasSuffix(p, ".node") || strings.HasSuffix(p, ".so") && pythonAddon.MatchString(p)
}

// addons holds the compiled modules of one package: the first file for each platform.
type addons map[string]string

func (a addons) runOn(platform string) bool {
	for built := range a {
		if (executable.Program{Platform: built}).RunsOn(platform) {
			return true
		}
	}
	return false
}

func (a addons) runOnLinux() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(a)), func(built string) bool { return strings.HasPrefix(built, "linux/") })
}

// findAddons returns the compiled modules of an image by package.
func findAddons(found *bundle.Found) (map[string]addons, error) {
	all := map[string]addons{}
	for i := range found.Entries {
		e := &found.Entries[i]
		if e.Kind != manifest.File || !isAddon(e.Path) {
			continue
		}
		in, err := found.Open(e.Path)
		if errors.Is(err, fs.ErrNotExist) { // an image with faults is not open
			continue
		} else if err != nil {
			return nil, err
		}
		head, err := io.ReadAll(io.LimitReader(in, executable.HeadBytes))
		if err = errors.Join(err, in.Close()); err != nil {
			return nil, err
		}
		name, built := "", executable.Of(head).Platform
		if m := addonPackage.FindStringSubmatch(e.Path); m != nil {
			name = platformSuffix.ReplaceAllString(m[1], "")
		}
		if built == "" || name == "fsevents" { // many tools depend on it, and load it only on macOS
			continue
		}
		if all[name] == nil {
			all[name] = addons{}
		}
		all[name][built] = cmp.Or(all[name][built], e.Path)
	}
	return all, nil
}

// inspectAddons finds the packages that have compiled modules, but none for the robots' platform. If that
// platform is unknown, the second result names those that have none for this machine.
func inspectAddons(found *bundle.Found, v *bundle.VariantSpec) (odd, system []bundle.Warning, err error) {
	all, err := findAddons(found)
	if err != nil {
		return nil, nil, fmt.Errorf("read the compiled modules of %s: %w", v.Path, err)
	}
	platform := v.Robots()[member.PlatformLabel]
	if parts := strings.Split(platform, "/"); len(parts) > 2 { // linux/arm/v6
		platform = parts[0] + "/" + parts[1]
	}
	if platform == "" && len(v.Run) > 0 {
		platform = found.Program(v.Run[0]).Platform
	}
	var wrong, lacking, foreign addonFinding
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch a := all[name]; {
		case a.runOn(cmp.Or(platform, "linux/"+runtime.GOARCH)):
		case platform == "" && a.runOnLinux():
			foreign.add(a)
		case len(a) == 1:
			wrong.add(a)
		default: // a package with prebuilt modules may fall back to portable code
			lacking.add(a)
		}
	}
	target := cmp.Or(platform, "linux")
	advice := "install the packages on a machine or in a container for " + target + ", and omit those that robots do not load"
	odd = slices.Concat(
		wrong.warning(found, bundle.Warning{What: "which robots with " + target + " cannot load", Advice: advice, Fails: true}),
		lacking.warning(found, bundle.Warning{What: "and its package has none for " + target, Advice: advice}))
	return odd, foreign.warning(found, bundle.Warning{What: "and cannot run on other platforms",
		Advice: "name the robots' platform: --variant NAME=PATH,platform=PLATFORM"}), nil
}

// An addonFinding counts the packages with one problem, and keeps a file of the first.
type addonFinding struct {
	file, built string
	packages    int
}

func (f *addonFinding) add(a addons) {
	if f.packages++; f.packages == 1 {
		f.built = slices.Min(slices.Collect(maps.Keys(a)))
		f.file = a[f.built]
	}
}

// warning completes w, whose What is the end of a sentence. It returns nil if there is no such package.
func (f *addonFinding) warning(found *bundle.Found, w bundle.Warning) []bundle.Warning {
	if f.packages == 0 {
		return nil
	}
	w.Name, w.What = found.Name(f.file), "is a compiled module for "+f.built+", "+w.What
	if f.packages > 1 {
		w.What += fmt.Sprintf(" (%d packages in total)", f.packages)
	}
	return []bundle.Warning{w}
}
