package releasebuild

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/cmd/internal/problem"
)

func TestInvalidVersionIsOfferedInAValidForm(t *testing.T) {
	offered := map[string]bool{}
	for version, want := range map[string]string{
		"1a2b3c4d5e6f" + strings.Repeat("0", 28): `^1a2b3c4d5e6f$`,
		"1.4.2-rc.1+20270101.g1a2b3c4d.dirty":    `^1\.4\.2-rc\.1\+20270101\.g1a-[0-9a-f]{8}$`,
		"1.4.2-rc.1+20270101.g1a2b3c4d.clean":    `^1\.4\.2-rc\.1`,
		"feature/läuft":                          `^feature-l-uft$`,
		"-1":                                     `^1$`,
		"?":                                      `^1\.0$`,
	} {
		_, err := (&Flags{Version: version}).Spec(nil)
		valid := strings.TrimSuffix(strings.Fields(problem.Of(err).Next)[2], ",")
		require.Regexp(t, want, valid)
		require.True(t, manifest.ValidVersion(valid) && !offered[valid], valid)
		offered[valid] = true
	}
}

func TestTooManyDependenciesNameTheLimit(t *testing.T) {
	var text strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&text, "p%0120d==1.0\n", i)
	}
	file := filepath.Join(t.TempDir(), "requirements.txt")
	require.NoError(t, os.WriteFile(file, []byte(text.String()), 0o644))
	_, err := (&Flags{locks: []string{file}, source: "v1"}).addBuildInfo(t.Context(), &bundle.Spec{Variants: []bundle.VariantSpec{{Path: filepath.Dir(file)}}})
	require.ErrorContains(t, err, "the limit is 2.0 MiB")
}
