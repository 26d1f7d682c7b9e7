package operator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/hostpkg"
	"github.com/starling-swarm/starling/node/internal/machine/launchers"
)

// inspectCommand checks the command that robots will run. If the variant has no command, it looks
// for a file named "run" in the image and records that file in v as the command. The first result
// holds warnings about the image. The second holds warnings about dependencies on the robot's
// system, and is complete only if the parameter all is true.
func inspectCommand(ctx context.Context, found *bundle.Found, v *bundle.VariantSpec, all bool) (odd, system []bundle.Warning) {
	if e := found.File("run"); len(v.Run) == 0 && e != nil && e.Kind == manifest.File {
		v.Run = []string{"run"}
	}
	if len(v.Run) == 0 {
		w := bundle.Warning{Name: "the release" + human.VariantSuffix(v.Name), What: "has no command to run, so each robot's configuration must set \"run\", \"unit\", or \"driver: data\" (for files without a program)", Advice: "specify a command with --run COMMAND"}
		if at := findByBaseName(found, "run"); strings.Count(at, "/") == 1 {
			w.What, w.Advice = "has no command to run, and the file named \"run\" is in a subdirectory", "use --run "+human.ShellQuote(at)
		}
		if slices.ContainsFunc(manifest.ComposeFiles, func(name string) bool { return found.File(name) != nil }) && !bundle.IsArchive(v.Path) {
			w.What, w.Advice = "has a compose file, but no command to run", "use --driver compose to ship the container images and run the compose file on robots"
		}
		if found.Container {
			w.What, w.Advice = "is a container image, but has no command to run", "use --driver container to run it with podman or docker, or --run COMMAND to run one of its programs without a container"
		}
		return []bundle.Warning{w}, nil
	}
	run, platform := v.Run[0], v.Match[member.PlatformLabel]
	switch {
	case filepath.IsAbs(run):
	case strings.Contains(run, "/") || found.File(run) != nil:
		if odd = found.Runs(run, platform); len(odd) == 0 {
			odd, system = systemDependencies(ctx, found, run, platform, all)
		}
	default: // the command is looked up in the robot's PATH
		if _, err := exec.LookPath(run); err == nil || !all {
			break
		}
		w := bundle.Warning{Name: run, What: "is the command to run, but was not found in the image or in this machine's PATH", Advice: "make sure that it is installed on all robots"}
		if at := findByBaseName(found, run); at != "" {
			w.What, w.Advice, w.Fails = "is the command to run, but is in another directory of the image", "use --run "+human.ShellQuote(at), true
		}
		system = append(system, w)
	}
	return slices.Concat(odd, found.Activates(v.Run), inspectCatkin(found, v.Run)), system
}

// findByBaseName returns the path of the least deeply nested file with this name, or "" if the
// image has none.
func findByBaseName(found *bundle.Found, name string) (at string) {
	for i := range found.Entries {
		e := &found.Entries[i]
		if e.Kind == manifest.File && path.Base(e.Path) == name && (at == "" || strings.Count(e.Path, "/") < strings.Count(at, "/")) {
			at = e.Path
		}
	}
	return at
}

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

// usualInterpreters are installed on almost every robot.
var usualInterpreters = []string{"sh", "bash", "dash", "env", "perl", "python3"}

// systemDependencies checks what a command and the image's other programs require from the robot's
// system. The first result lists problems that will prevent the command from running. The second
// lists what robots must provide, and is complete only if the parameter all is true.
func systemDependencies(ctx context.Context, found *bundle.Found, command, platform string, all bool) (fails, needs []bundle.Warning) {
	program := found.Program(command)
	here := runtime.GOOS + "/" + runtime.GOARCH
	if program.Platform != "" && program.Platform != here && platform == "" {
		needs = append(needs, bundle.Warning{Name: found.Name(command), What: "is built for " + program.Platform + ", and cannot run on other platforms",
			Advice: "if the swarm has other platforms, add a variant for each: --variant NAME=PATH,platform=" + program.Platform})
	}
	if by := cmp.Or(program.Looks, program.Interpreter); by != "" {
		at, err := exec.LookPath(by)
		switch {
		case err != nil:
			fails = append(fails, bundle.Warning{Name: found.Name(command), What: "needs the interpreter " + strconv.Quote(by) + ", which is not installed on this machine", Fails: true,
				Advice: "install the interpreter here and on all robots, or add it to the image and start the program with it"})
		case !slices.Contains(usualInterpreters, path.Base(by)) && all:
			needs = append(needs, bundle.Warning{Name: found.Name(command), What: "needs the interpreter " + strconv.Quote(by) + " on the robot", Advice: "make sure that it is installed on all robots; on this machine it is " + at})
		}
	}
	linkage := found.Linkage(command, platform)
	if linkage.Ambiguous {
		fails = append(fails, bundle.Warning{Name: found.Name("."), What: "has programs for several platforms, and only the libraries for " + linkage.Platform + " are recorded",
			Advice: "name the robots' platform: --variant NAME=PATH,platform=PLATFORM"})
	}
	own, others := linkage.Program, linkage.Others
	if len(own)+len(others) == 0 {
		return fails, needs
	}
	native, query := program.Platform == "" || program.RunsOn(here), syspkg.Record{Dirs: found.LibraryDirs(), Platform: linkage.Platform}
	var wanted []string
	for _, l := range slices.Concat(own, others) {
		if native { // otherwise this machine's libraries are for another platform
			wanted = append(wanted, l.Name)
		}
	}
	installed := hostpkg.FindLibraries(ctx, wanted, query.Dirs, query.Platform)
	var names []string
	by := ""
	for _, l := range own {
		switch {
		case l.At != "" && path.IsAbs(l.Name):
			fails = append(fails, linkedByBuildPath(l, true))
		case l.At != "" && installed[l.Name] == "":
			beside, err := filepath.Rel(path.Dir(command), path.Dir(l.At))
			if err != nil { // not expected: both paths are inside the image
				beside = path.Dir(l.At)
			}
			fails = append(fails, bundle.Warning{Name: l.By, What: fmt.Sprintf("needs %s, but cannot find the copy at %s in the image", l.Name, l.At), Fails: true,
				Advice: fmt.Sprintf("link the program with -Wl,--disable-new-dtags -Wl,-rpath,'$ORIGIN/%s', or start it from a script that sets LD_LIBRARY_PATH=\"$STARLING_SLOT/%s\"", beside, path.Dir(l.At))})
		case native && installed[l.Name] == "":
			fails = append(fails, absentLibrary(l))
		default:
			names, by = append(names, l.Name), cmp.Or(by, l.By)
		}
	}
	for _, l := range others {
		if l.At != "" && path.IsAbs(l.Name) {
			fails = append(fails, linkedByBuildPath(l, false)) // the program may never load that file
			continue
		}
		names, by = append(names, l.Name), cmp.Or(by, l.By)
	}
	if len(names) == 0 || !all {
		return fails, needs
	}
	advice := "install them on all robots, or add them to the image"
	if native {
		query.Packages = []syspkg.Package{{Libraries: names}}
		if system, err := hostpkg.Inspect(ctx, query, true); err == nil && len(system.Owners) > 0 { // RecordPackages reports the error
			advice = "install them on all robots: sudo apt install " + strings.Join(slices.Compact(slices.Sorted(maps.Values(system.Owners))), " ")
		}
	}
	return fails, append(needs, bundle.Warning{Name: by, What: "needs system libraries on the robot: " + human.JoinFirst(names, shownLibraries, " "), Advice: advice})
}

func linkedByBuildPath(l bundle.Library, fails bool) bundle.Warning {
	return bundle.Warning{Name: l.By, What: fmt.Sprintf("needs %s by its build path %s, which robots do not have", l.At, l.Name), Fails: fails,
		Advice: "link it with -L and -l instead of its path, and add its directory with -Wl,-rpath,'$ORIGIN/DIR'"}
}

func absentLibrary(l bundle.Library) bundle.Warning {
	return bundle.Warning{Name: l.By, What: fmt.Sprintf("needs %s, which is neither in the image nor on this machine", l.Name), Fails: true,
		Advice: "add the library to the image next to the program, or install it on all robots"}
}

// shownLibraries is the maximum number of library names in one warning.
const shownLibraries = 12

// workspaceSetups lists a file that marks the install tree of a ROS workspace, and the script that sets it
// up. The script overrides the prefix, because setup.sh contains the build path. catkin's setup.sh would
// parse the command's arguments.
var workspaceSetups = []struct{ mark, script string }{
	{".colcon_install_layout", `COLCON_CURRENT_PREFIX="$STARLING_SLOT"; . "$STARLING_SLOT/setup.sh" && exec "$@"`},
	{"_setup_util.py", `setup() { _CATKIN_SETUP_DIR="$STARLING_SLOT"; . "$STARLING_SLOT/setup.sh"; }; setup && exec "$@"`},
}

// inspectCatkin warns about a "run" script that would set up a catkin workspace at its build path.
func inspectCatkin(found *bundle.Found, run []string) []bundle.Warning {
	if found.File("_setup_util.py") == nil || len(run) == 0 || found.Program(run[0]).Interpreter == "" {
		return nil
	}
	script, err := fs.ReadFile(found, path.Clean(run[0]))
	if err != nil || !ownSetup.Match(script) || bytes.Contains(script, []byte("_CATKIN_SETUP_DIR")) {
		return nil
	}
	return []bundle.Warning{{Name: found.Name(run[0]), What: "sources catkin's setup.sh, which refers to the build directory", Fails: true,
		Advice: `before that line, set _CATKIN_SETUP_DIR="$STARLING_SLOT"`}}
}

// ownSetup matches a command that sources the release's own setup.sh.
var ownSetup = regexp.MustCompile(`(?m)(^|[;&])\s*(\.|source) +"?((\.|\$\{?(STARLING_SLOT|PWD)\}?|\$\(dirname .*\))"?/)?setup\.sh`)

// wrapForWorkspace wraps run in a shell that first sources setup.sh, if the image is a ROS workspace.
func wrapForWorkspace(found *bundle.Found, run []string) []string {
	has := func(name string) bool {
		e := found.File(name)
		return e != nil && e.Kind == manifest.File
	}
	if !has("setup.sh") || len(run) == 0 || has(run[0]) && run[0] == "run" { // a "run" script sets up its own environment
		return run
	}
	for _, w := range workspaceSetups {
		if has(w.mark) {
			return append([]string{"sh", "-c", w.script, "setup.sh"}, run...)
		}
	}
	return run
}
