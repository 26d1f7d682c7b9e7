package operator

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
)

// SettingsFiles are the default names of the file that holds a release's settings.
var SettingsFiles = []string{"starling-release.yaml", "starling-release.yml"}

// inspectSettings returns warnings about settings of a variant that will not work as intended.
func inspectSettings(found *bundle.Found, v *bundle.VariantSpec) (odd []bundle.Warning, err error) {
	if v.Settings == nil {
		for _, name := range SettingsFiles {
			if found.File(name) != nil && bundle.IsArchive(v.Path) {
				odd = append(odd, bundle.Warning{Name: v.Path + ":" + name, What: "is ignored because it is inside an archive", Advice: "extract the file and pass it with --settings " + human.ShellQuote(name), Fails: true})
			}
		}
		return odd, nil
	}
	s, err := manifest.ParseSettings(v.Settings)
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		if ref := install.Unexpanded(s.Env[name]); ref != "" {
			odd = append(odd, bundle.Warning{Name: "env " + name, What: "contains " + ref + ", which is passed to the program unexpanded", Advice: "use the literal value; only Starling's own variables, such as $STARLING_DATA and $STARLING_ROBOT, are expanded"})
		}
	}
	for _, p := range ProbeCommands(v) {
		if len(p.Exec) == 0 || path.IsAbs(p.Exec[0]) || v.Driver == manifest.ContainerDriver {
			continue
		}
		w := bundle.Warning{Name: p.Exec[0], Fails: true}
		switch e, inRelease := found.File(w.Name), strings.Contains(w.Name, "/"); {
		case inRelease && e == nil:
			w.What, w.Advice = "is not in the release", "add the file to the release, or use the absolute path of a program on the robot"
		case inRelease && e.Mode&0o100 == 0:
			w.What, w.Advice = "is not executable", "chmod +x "+human.ShellQuote(w.Name)
		case !inRelease && e != nil && e.Kind == manifest.File:
			w.What, w.Advice = "is looked up in the robot's PATH", "to run the file in the release, write ./"+w.Name
		default:
			continue
		}
		w.What = "is the command of " + p.Name + ", but " + w.What
		odd = append(odd, w)
	}
	return odd, err
}

// ProbeCommands returns the commands of a variant's probes and metric sources, each with a
// descriptive name.
func ProbeCommands(v *bundle.VariantSpec) (all []manifest.Probe) {
	s, _ := manifest.ParseSettings(v.Settings) // both are empty or were encoded by this program
	m, _ := manifest.ParseMeasure(v.Measure)
	for _, p := range s.Probes {
		all = append(all, manifest.Probe{Name: "probe " + p.Name, Exec: p.Exec})
	}
	for _, x := range m.Sources {
		all = append(all, manifest.Probe{Name: "source " + x.Name, Exec: x.Exec})
	}
	return all
}
