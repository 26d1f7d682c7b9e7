package config

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// releaseFile holds the keys that a release's settings file may have.
type releaseFile struct {
	Env     Variables `yaml:"env"`
	Limits  Limits    `yaml:"limits"`
	User    string    `yaml:"user"`
	Groups  []string  `yaml:"groups"`
	Devices []string  `yaml:"devices"`
	Probes  []Probe   `yaml:"probes"`
	Beside  bool      `yaml:"beside"`
	Measure Measure   `yaml:"measure"`

	StopSignal string `yaml:"stop_signal"`
}

// ParseRelease parses the YAML settings of a release. Errors wrap ErrConfig and refer to lines of
// the file called name.
func ParseRelease(name string, data []byte) (manifest.Settings, error) {
	var f releaseFile
	src := source{path: name, data: data}
	doc, err := src.decode(yamlfile.Strict, &f)
	if err != nil {
		return manifest.Settings{}, err
	}
	c := Component{Env: f.Env, Limits: f.Limits, User: f.User, Groups: f.Groups, Devices: f.Devices, Probes: f.Probes, StopSignal: f.StopSignal}
	s := c.Settings()
	s.Beside = f.Beside
	if m := f.Measure.Manifest(); len(m.Sources)+len(m.Thresholds) > 0 {
		s.Measure = &m
	}
	all := f.Measure.faults()
	s.Check(all.bad)
	for i, p := range f.Probes {
		key, never := p.diagnoseStatic()
		if len(p.Exec) == 1 && strings.Contains(p.Exec[0], " ") {
			key, never = "exec", unsplitCommandProblem(p.Exec)
		}
		if never != "" {
			all.bad(fmt.Sprintf("probes/%d/%s", i, key), "probe %q: %s", p.Name, never)
		}
	}
	if err := src.explain(doc, all); err != nil {
		return manifest.Settings{}, err
	}
	return s, nil
}
