package setup

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/config"
)

// NoUnit is the value of --adopt which states that no service drives the robot.
const NoUnit = "none"

// EnsureSingleProgram prevents the node from starting a program while another service already
// controls the robot. If a systemd unit is given, EnsureSingleProgram adopts that unit. If unit is
// empty, it looks for services that may control the robot. If there are any, it suspends installs
// and returns the names of those services.
func (m Machine) EnsureSingleProgram(ctx context.Context, cfg *config.Config, unit string) (waits []string, err error) {
	file := m.Path(ConfigFile)
	text, err := config.ReadFile(file)
	if err != nil {
		return nil, err
	}
	_, waiting := cutSuspendNote(text)
	switch {
	case unit == NoUnit && waiting:
		return nil, resumeInstalls(file, "", "")
	case unit != "" && unit != NoUnit:
		_, err := m.Adopt(ctx, unit, "")
		return nil, err
	case unit == NoUnit, cfg.Base && !waiting, !waiting && managesProgram(cfg):
		return nil, nil
	}
	waits, err = m.candidateServices(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(waits) > 0:
		return waits, suspendInstalls(file)
	case waiting: // the services that might have driven the robot are gone
		return nil, resumeInstalls(file, "", "")
	}
	return nil, nil
}

// managesProgram reports whether any component has a unit or an installation record. In that case
// the node already knows which program drives the robot.
func managesProgram(cfg *config.Config) bool {
	for name, comp := range cfg.Components {
		if comp.Unit != "" || !safefile.Missing(filepath.Join(cfg.Dir, "state", name, "record")) {
			return true
		}
	}
	return false
}

// systemDirs are the directories that hold a distribution's own programs and units.
var systemDirs = []string{"/usr/bin/", "/usr/sbin/", "/usr/lib/", "/usr/libexec/", "/bin/", "/sbin/", "/lib/"}

// candidateServices returns the services that may control the robot. A service qualifies if it is
// running or enabled, and if its unit file or its program is outside systemDirs.
func (m Machine) candidateServices(ctx context.Context) ([]string, error) {
	list, err := m.Systemctl(ctx, "list-units", "--type=service", "--all", "--plain", "--no-legend", "--no-pager")
	if err != nil {
		return nil, err
	}
	var units []string
	for line := range strings.Lines(list) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != NodeUnit && words[0] != freezeUnit {
			units = append(units, words[0])
		}
	}
	if len(units) == 0 {
		return nil, nil
	}
	text, err := m.Systemctl(ctx, append([]string{"show", "--property=Id,FragmentPath,ExecStart,Type,ActiveState,UnitFileState", "--"}, units...)...)
	if err != nil {
		return nil, err
	}
	var out []string
	for block := range strings.SplitSeq(text, "\n\n") {
		if p := ParseProperties(block); mayDrive(p) {
			out = append(out, p["Id"])
		}
	}
	slices.Sort(out)
	return out, nil
}

func mayDrive(p map[string]string) bool {
	_, program, _ := strings.Cut(p["ExecStart"], "path=")
	program, _, _ = strings.Cut(program, " ;")
	ofSystem := func(path string) bool {
		return slices.ContainsFunc(systemDirs, func(dir string) bool { return strings.HasPrefix(path, dir) })
	}
	return program != "" && p["Type"] != "oneshot" && (p["ActiveState"] == "active" || p["UnitFileState"] == "enabled") &&
		!(ofSystem(p["FragmentPath"]) && ofSystem(program))
}
