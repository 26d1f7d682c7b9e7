package hostpkg

import (
	"context"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

// DefaultDirs are the patterns of the directories that dynamic loaders search without being configured.
// glibc finds the files of the first one only through its cache.
var DefaultDirs = []string{"/usr/local/lib", "/lib/*-linux-*", "/usr/lib/*-linux-*", "/lib64", "/usr/lib64", "/lib", "/usr/lib"}

const thisPlatform = runtime.GOOS + "/" + runtime.GOARCH

// FindLibraries returns the directories of those libraries that this machine has. Like the loader, it tries
// the patterns in dirs, LD_LIBRARY_PATH, the loader's cache, and the default directories. If platform is that
// of this machine, it skips the files of other platforms. A library with an absolute path has the directory "/".
func FindLibraries(ctx context.Context, libraries, dirs []string, platform string) map[string]string {
	found := map[string]string{}
	if len(libraries) == 0 {
		return found
	}
	cached, defaults := loaderCache(ctx), DefaultDirs
	if len(cached) > 0 {
		defaults = defaults[1:]
	}
	first, last := expand(slices.Concat(dirs, filepath.SplitList(os.Getenv("LD_LIBRARY_PATH")))), expand(defaults)
	for _, name := range libraries {
		search := slices.Concat(first, cached[name], last)
		if filepath.IsAbs(name) {
			search = []string{"/"}
		}
		for _, dir := range search {
			if isLoadable(filepath.Join(dir, name), platform) {
				found[name] = dir
				break
			}
		}
	}
	return found
}

func isLoadable(file, platform string) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return false
	} else if platform != thisPlatform {
		return true
	}
	head, err := bounded.ReadHead(file, executable.HeadBytes)
	return err == nil && executable.Of(head).Platform == platform
}

// undefinedSymbols returns the symbol versions that the libraries lack. found is the result of FindLibraries.
// The loader accepts a library that defines no versions at all.
func undefinedSymbols(symbols []syspkg.SymbolVersion, found map[string]string) []syspkg.SymbolVersion {
	defined := map[string][]elf.DynamicVersion{}
	return slices.DeleteFunc(slices.Clone(symbols), func(v syspkg.SymbolVersion) bool {
		if _, read := defined[v.Library]; !read && found[v.Library] != "" {
			defined[v.Library] = definedVersions(filepath.Join(found[v.Library], v.Library))
		}
		all := defined[v.Library]
		return len(all) == 0 || slices.ContainsFunc(all, func(d elf.DynamicVersion) bool { return d.Name == v.Version })
	})
}

// definedVersions returns nil if the file has no readable table of versions. The trial then decides.
func definedVersions(file string) []elf.DynamicVersion {
	f, err := elf.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // open for reading only
	versions, _ := f.DynamicVersions()
	return versions
}

// expand returns the existing absolute paths that match the patterns.
func expand(patterns []string) (dirs []string) {
	for _, pattern := range patterns {
		if matches, err := filepath.Glob(pattern); err == nil && filepath.IsAbs(pattern) {
			dirs = append(dirs, matches...)
		}
	}
	return dirs
}

// loaderCache returns the directories of each library in ld.so.cache. It is empty without glibc.
func loaderCache(ctx context.Context) map[string][]string {
	ldconfig, err := exec.LookPath("ldconfig")
	if err != nil {
		ldconfig = "/sbin/ldconfig" // /sbin is not in most users' PATH
	}
	out, err := exec.CommandContext(ctx, ldconfig, "-p").Output()
	if err != nil {
		return nil
	}
	dirs := map[string][]string{}
	for line := range strings.Lines(string(out)) { // "	libssl.so.3 (libc6,x86-64) => /lib/x86_64-linux-gnu/libssl.so.3"
		if _, at, ok := strings.Cut(strings.TrimSpace(line), " => "); ok {
			dirs[filepath.Base(at)] = append(dirs[filepath.Base(at)], filepath.Dir(at))
		}
	}
	return dirs
}
