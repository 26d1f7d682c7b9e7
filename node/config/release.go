package config

import (
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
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

	StopSignal  string        `yaml:"stop_signal"`
	Gate        Gate          `yaml:"gate"`
	Grace       time.Duration `yaml:"grace"`
	RestoreData bool          `yaml:"restore_data"`

	Packages         []string `yaml:"packages"`
	OptionalPackages []string `yaml:"optional_packages"`
}

// packages returns the declared system packages, or nil if there are none.
func (f *releaseFile) packages(bad func(at, format string, args ...any)) *syspkg.Record {
	if len(f.Packages)+len(f.OptionalPackages) == 0 {
		return nil
	}
	r := &syspkg.Record{OptionalNames: f.OptionalPackages}
	for i, text := range f.Packages {
		p, err := syspkg.ParseDeclaration(text)
		if err != nil {
			bad(fmt.Sprint("packages/", i), "packages: %v", err)
		}
		r.Packages = append(r.Packages, p)
	}
	for i, pattern := range f.OptionalPackages {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" || strings.ContainsAny(pattern, " /<=>,") {
			bad(fmt.Sprint("optional_packages/", i), "optional_packages: %q: expected the name of a package or library, such as libcuda.so.1 or \"ros-*\"", pattern)
		}
	}
	return r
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
	c := Component{
		Env: f.Env, Limits: f.Limits, User: f.User, Groups: f.Groups, Devices: f.Devices, Probes: f.Probes, StopSignal: f.StopSignal,
		Grace: f.Grace, RestoreData: f.RestoreData,
	}
	s := c.Settings()
	if s.Beside, s.Lock = f.Beside, human.Word(f.Gate.Mode); s.Lock == manifest.NoLock {
		s.Lock = ""
	}
	if m := f.Measure.Manifest(); len(m.Sources)+len(m.Thresholds) > 0 {
		s.Measure = &m
	}
	all := f.Measure.faults()
	s.Check(all.bad)
	if f.Grace < 0 || f.Grace > manifest.MaxGrace {
		all.bad("grace", "grace: expected a time of up to %s", human.FormatDuration(manifest.MaxGrace))
	}
	if f.Beside && f.RestoreData {
		all.bad("restore_data", "restore_data needs the previous program to stop first: remove either this key or \"beside\"")
	}
	s.Packages = f.packages(all.bad)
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
