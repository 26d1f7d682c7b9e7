package syspkg

import (
	"regexp"
	"strings"
)

// ParseSources returns the source packages in dpkg's status file, as in System.Sources. It returns nil for
// the other lists that ParseList reads, which do not name them.
func ParseSources(text string) (sources map[string]string) {
	for field := range installedStanzas(normalize(text)) {
		if sources == nil {
			sources = map[string]string{}
		}
		if source := strings.NewReplacer(" (", "@", ")", "").Replace(field["Source"]); validSource(source) {
			sources[field["Package"]] = source
		}
	}
	return sources
}

func validSource(s string) bool {
	name, version, versioned := strings.Cut(s, "@")
	return ValidName(name) && (!versioned || CheckVersion(version) == nil)
}

var (
	releasePattern  = regexp.MustCompile(`^[a-z0-9._-]{0,32}$`)
	debianBaseFiles = regexp.MustCompile(`\+deb(\d{1,2})u\d+$`)
	// ubuntuReleases maps the versions of base-files, without their updates, to the LTS releases.
	ubuntuReleases = map[string]string{"10.1ubuntu2": "18.04", "11ubuntu5": "20.04", "12ubuntu4": "22.04", "13ubuntu10": "24.04"}
)

// DistributionOf infers a machine's distribution and its release from the version of the package base-files.
// A result is empty if it is unknown.
func DistributionOf(versions map[string]string) (distribution, release string) {
	version := versions["base-files"]
	if debian, ubuntu, found := strings.Cut(version, "ubuntu"); found {
		ubuntu, _, _ = strings.Cut(ubuntu, ".")
		return "ubuntu", ubuntuReleases[debian+"ubuntu"+ubuntu]
	}
	if m := debianBaseFiles.FindStringSubmatch(version); m != nil {
		return "debian", m[1]
	}
	return "", ""
}
