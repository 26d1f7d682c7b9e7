package operator

import (
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
)

// inspectCommand checks the command that robots will run. If the variant has no command, it looks
// for a file named "run" in the image and records that file in v as the command. The first result
// holds warnings about the image. The second holds warnings about dependencies on the robot's
// system, and is complete only if the parameter all is true.
func inspectCommand(found *bundle.Found, v *bundle.VariantSpec, all bool) (odd, system []bundle.Warning) {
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
			odd, system = systemDependencies(found, run, platform, all)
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
	return append(odd, found.Activates(v.Run)...), system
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

// colconMark is a file that colcon writes into the install tree of every workspace.
const colconMark = ".colcon_install_layout"

// wrapForColcon wraps run in a shell that first sources setup.sh, if the image is a colcon
// workspace. It overrides the prefix, because setup.sh contains the build path, which differs from
// the path on robots.
func wrapForColcon(found *bundle.Found, run []string) []string {
	has := func(name string) bool {
		e := found.File(name)
		return e != nil && e.Kind == manifest.File
	}
	if !has(colconMark) || !has("setup.sh") || len(run) == 0 || has(run[0]) && run[0] == "run" { // a "run" script sets up its own environment
		return run
	}
	return append([]string{"sh", "-c", `COLCON_CURRENT_PREFIX="$STARLING_SLOT"; . "$STARLING_SLOT/setup.sh" && exec "$@"`, "setup.sh"}, run...)
}
