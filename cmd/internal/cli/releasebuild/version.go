package releasebuild

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/api"
)

var (
	versionStart = regexp.MustCompile(`^v?[0-9]`)
	commitID     = regexp.MustCompile(`^[0-9a-f]{40,64}$`)
	notInVersion = regexp.MustCompile(`[^0-9A-Za-z.+_-]+`)
)

// looksLikeVersion reports whether an argument is more likely a version than a path.
func looksLikeVersion(arg string) bool {
	return versionStart.MatchString(arg) && manifest.ValidVersion(arg) && safefile.Missing(arg)
}

// invalidVersion returns the error for an invalid --version, with a valid form of it. Robots of
// earlier versions reject a release that exceeds the limit, so the limit cannot be raised.
func invalidVersion(version string) error {
	valid := strings.TrimLeft(notInVersion.ReplaceAllString(version, "-"), ".+_-")
	switch {
	case commitID.MatchString(valid):
		valid = valid[:12]
	case len(valid) > 32: // the digest keeps versions distinct that differ only at the end
		valid = fmt.Sprintf("%s-%.4x", strings.TrimRight(valid[:23], ".+_-"), sha256.Sum256([]byte(version)))
	case valid == "":
		valid = "1.0"
	}
	return problem.New(api.Usage, fmt.Sprintf("use --version %s, and keep the full text with --notes %s", valid, human.ShellQuote(version)),
		"invalid --version %q: expected 1 to 32 characters (letters, digits and . + - _)", version)
}
