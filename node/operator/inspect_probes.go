package operator

import (
	"encoding/json"
	"io"
	"slices"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
)

// maxImageDocument limits how much of a container image's manifest or configuration is read.
const maxImageDocument = 1 << 20

// inspectProbes warns if a variant would count as healthy without evidence.
func inspectProbes(found *bundle.Found, v *bundle.VariantSpec) (odd []bundle.Warning) {
	s, _ := manifest.ParseSettings(v.Settings) // empty, or checked by inspectSettings
	for _, p := range s.Probes {
		if s.Beside && len(p.Exec) == 0 {
			odd = append(odd, bundle.Warning{Name: "probe " + p.Name, What: "may be satisfied by the previous container, which keeps running during a blue-green update (setting \"beside\")",
				Advice: "use an exec probe, which runs in the new container"})
		}
	}
	run, probed := v.Run, len(s.Probes) > 0
	if v.Driver == manifest.ContainerDriver {
		image := imageConfigOf(found)
		if len(run) == 0 {
			run = slices.Concat(image.Entrypoint, image.Cmd)
		}
		probed = probed || len(image.Healthcheck.Test) > 1 // a single word is "NONE"
	}
	if l := launchers.Find(run, found); l.Name != "" && !probed {
		odd = append(odd, bundle.Warning{Name: l.Name, What: "keeps running when a program that it started dies, and the release has no probe to detect that",
			Advice: "add a probe to " + SettingsFiles[0] + ", unless robot.yaml has one on every robot"})
	}
	return odd
}

// imageConfig is the part of a container image's configuration that inspectProbes needs.
type imageConfig struct {
	Entrypoint, Cmd []string
	Healthcheck     struct{ Test []string }
}

// imageConfigOf returns the zero value if the configuration cannot be read.
func imageConfigOf(found *bundle.Found) imageConfig {
	decode := func(name string, into any) bool {
		in, err := found.Open(name)
		if err != nil {
			return false
		}
		defer in.Close() //nolint:errcheck // open for reading only
		return json.NewDecoder(io.LimitReader(in, maxImageDocument)).Decode(into) == nil
	}
	var images []struct{ Config string }
	var file struct{ Config imageConfig }
	if !decode("manifest.json", &images) || len(images) == 0 || !decode(images[0].Config, &file) {
		return imageConfig{}
	}
	return file.Config
}
