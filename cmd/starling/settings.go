package main

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
)

// settingsNames are what the file with a release's settings is called, where no flag names it.
var settingsNames = []string{"starling-release.yaml", "starling-release.yml"}

// settingsIn is that file in a directory; empty is none.
func settingsIn(dir string) string {
	for _, name := range settingsNames {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// giveSettings gives a variant the settings in a file; empty is none.
func giveSettings(v *bundle.VariantSpec, file string) error {
	if file == "" {
		return nil
	}
	data, err := bounded.ReadFile(file, "a settings file", yamlfile.MaxBytes)
	if err != nil {
		return problem(api.Usage, "name a YAML file with --settings", "read the release's settings: %v", err)
	}
	s, err := config.ParseRelease(file, data)
	if err != nil {
		return problem(api.Usage, "correct the file", "%s", strings.ReplaceAll(err.Error(), config.ErrConfig.Error()+": ", ""))
	}
	if err = suit(&s, v.Driver); err == nil {
		v.Settings, err = s.Encode()
	}
	if err == nil && s.Measure != nil {
		v.Measure, err = s.Measure.Encode()
	}
	if err != nil {
		return problem(api.Usage, "correct the file", "%s: %v", file, err)
	}
	return nil
}

// An imageReader reads a file from an image. It returns nil if the image has no such file.
type imageReader func(image manifest.Digest, name string) ([]byte, error)

// showSettings prints the settings of each variant as a YAML document.
func showSettings(c *cli, release *releaseView, read imageReader) error {
	for i, v := range release.Variants {
		text, err := settingsText(v.Image, read)
		if err != nil {
			return fmt.Errorf("read the settings of variant %s: %w", v.Name, err)
		}
		release.Variants[i].Settings = string(text)
	}
	return c.answer(release, func() {
		for _, v := range release.Variants {
			c.say("--- # variant %s", v.Name)
			for line := range strings.Lines(v.Settings) {
				c.say("%s", strings.TrimSuffix(line, "\n"))
			}
		}
	})
}

func settingsText(image manifest.Digest, read imageReader) ([]byte, error) {
	var s manifest.Settings
	data, err := read(image, manifest.SettingsFile)
	if err == nil && data != nil {
		s, err = manifest.ParseSettings(data)
	}
	if err != nil {
		return nil, err
	}
	if data, err = read(image, manifest.MeasureFile); err == nil && data != nil {
		s.Measure = new(manifest.Measure)
		*s.Measure, err = manifest.ParseMeasure(data)
	}
	if err != nil {
		return nil, err
	}
	return config.PrintRelease(s)
}

// suit refuses settings that a driver would not heed.
func suit(s *manifest.Settings, driver string) error {
	switch {
	case s.Beside && driver != manifest.ContainerDriver:
		return errors.New("beside is for --driver container: everything else stops before its successor starts")
	case s.Confines() && driver == manifest.ComposeDriver:
		return errors.New("each service has its own limits, user, groups and devices: write them in the compose file (mem_limit, cpus, pids_limit, user, group_add, devices)")
	case s.Confines() && driver != manifest.ContainerDriver && driver != bundle.DefaultDriver:
		return fmt.Errorf("limits, user, groups and devices are for programs that the node runs, and with driver %s it runs none", driver)
	}
	return nil
}

// unsettled says what will not go as a variant's settings mean it.
func unsettled(found *bundle.Found, v *bundle.VariantSpec) (odd []bundle.Warning, err error) {
	if v.Settings == nil {
		for _, name := range settingsNames {
			if found.File(name) != nil && bundle.IsArchive(v.Path) {
				odd = append(odd, bundle.Warning{Name: v.Path + ":" + name, What: "is not read in an archive", Advice: "name a copy of it: --settings " + human.ShellQuote(name), Fails: true})
			}
		}
		return odd, nil
	}
	s, err := manifest.ParseSettings(v.Settings)
	for _, name := range sortedKeys(s.Env) {
		if ref := install.Unexpanded(s.Env[name]); ref != "" {
			odd = append(odd, bundle.Warning{Name: "env " + name, What: "has " + ref + ", which the program gets as it stands", Advice: "write it out; only $STARLING_SLOT, _DATA, _CACHE, _COMPONENT and _VERSION are put in"})
		}
	}
	for _, p := range commandsOf(v) {
		if len(p.Exec) == 0 || path.IsAbs(p.Exec[0]) || v.Driver == manifest.ContainerDriver {
			continue
		}
		w := bundle.Warning{Name: p.Exec[0], Fails: true}
		switch e, inRelease := found.File(w.Name), strings.Contains(w.Name, "/"); {
		case inRelease && e == nil:
			w.What, w.Advice = "is not in the release", "put it there, or write the whole path of the robot's own"
		case inRelease && e.Mode&0o100 == 0:
			w.What, w.Advice = "is not executable", "chmod +x "+human.ShellQuote(w.Name)
		case !inRelease && e != nil && e.Kind == manifest.File:
			w.What, w.Advice = "is looked for on the robot's PATH", "for the one in the release write ./"+w.Name
		default:
			continue
		}
		w.What = "is the command of " + p.Name + ", and " + w.What
		odd = append(odd, w)
	}
	return odd, err
}

// commandsOf are the probes and the sources of a variant, as probes whose names say which they are.
func commandsOf(v *bundle.VariantSpec) (all []manifest.Probe) {
	s, _ := manifest.ParseSettings(v.Settings) // both were encoded here, or are none
	m, _ := manifest.ParseMeasure(v.Measure)
	for _, p := range s.Probes {
		all = append(all, manifest.Probe{Name: "probe " + p.Name, Exec: p.Exec})
	}
	for _, x := range m.Sources {
		all = append(all, manifest.Probe{Name: "source " + x.Name, Exec: x.Exec})
	}
	return all
}
