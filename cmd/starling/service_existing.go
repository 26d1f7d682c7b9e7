package main

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/node/config"
)

// noUnit is the word of a person that no service drives the robot.
const noUnit = "none"

// heldNote keeps a node from starting a second program on a robot that has one: until somebody
// has said which, it takes part in the swarm and installs nothing.
const heldNote = "# Something drives this robot already. Nothing is installed before: starling adopt UNIT\nbase: true\n"

// holdNode puts held into a configuration, or changes the one that says otherwise.
func holdNode(file string) error {
	text, err := config.ReadFile(file)
	if err != nil || bytes.Contains(text, []byte(heldNote)) {
		return err
	}
	want, err := config.Parse(text)
	if err != nil {
		return err
	}
	want.Base = true
	// The note cannot come first in a file that starts with "---", and nowhere if base is set.
	for _, with := range []string{heldNote + string(text), string(text) + "\n" + heldNote} {
		if readsAs(with, want) {
			return rewrite(file, []byte(with))
		}
	}
	with, err := config.Set(text, "true", "base")
	if err != nil {
		return err
	}
	return rewrite(file, with)
}

var configFormat = yamlfile.Format{Settings: true}

// readsAs reports whether text is a configuration with the settings of want.
func readsAs(text string, want *config.Config) bool {
	got, err := config.Parse([]byte(text))
	return err == nil && bytes.Equal(configFormat.Encode(got), configFormat.Encode(want))
}

// releaseNode lets the node install releases: those of the component run in the unit. Without a
// unit it runs them itself.
func releaseNode(file, component, unit string) error {
	text, err := config.ReadFile(file)
	if err != nil {
		return err
	}
	text = bytes.Replace(text, []byte(heldNote), nil, 1)
	if unit != "" {
		if text, err = config.Set(text, config.Word(unit), "components", component, "unit"); err != nil {
			return err
		}
	}
	cfg, err := config.Parse(text)
	if err == nil && cfg.Base {
		text, err = config.Set(text, "false", "base")
	}
	if err != nil {
		return err
	}
	return rewrite(file, text)
}

// change sets one key of a configuration file.
func change(file, value string, key ...string) error {
	text, err := config.ReadFile(file)
	if err != nil {
		return err
	}
	if text, err = config.Set(text, value, key...); err != nil {
		return err
	}
	return rewrite(file, text)
}

// onlyOne sees to it that the node does not start a second program: it adopts the unit that a
// person has named, or holds the node while a service runs that may drive the robot, and
// returns those services.
func (m machine) onlyOne(ctx context.Context, cfg *config.Config, unit string) (waits []string, err error) {
	file := m.path(serviceFile)
	text, err := config.ReadFile(file)
	if err != nil {
		return nil, err
	}
	waiting := bytes.Contains(text, []byte(heldNote))
	switch {
	case unit == noUnit && waiting:
		return nil, releaseNode(file, "", "")
	case unit != "" && unit != noUnit:
		_, err := m.takeOver(ctx, unit, "")
		return nil, err
	case unit == noUnit, cfg.Base && !waiting, !waiting && installs(cfg):
		return nil, nil
	}
	waits, err = m.driving(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(waits) > 0:
		return waits, holdNode(file)
	case waiting: // what drove it is gone
		return nil, releaseNode(file, "", "")
	}
	return nil, nil
}

// installs reports whether a component has something here already, or has a unit: then the
// node knows what drives the robot.
func installs(cfg *config.Config) bool {
	for name, comp := range cfg.Components {
		if comp.Unit != "" || !missing(filepath.Join(cfg.Dir, "state", name, "record")) {
			return true
		}
	}
	return false
}

// systemFolders are where a distribution has its own programs.
var systemFolders = []string{"/usr/bin/", "/usr/sbin/", "/usr/lib/", "/usr/libexec/", "/bin/", "/sbin/", "/lib/"}

// driving are the services that run here, or will after the next boot, and did not come with
// the system: a person has written their unit, or their program lies elsewhere. One of them may
// drive the robot.
func (m machine) driving(ctx context.Context) ([]string, error) {
	list, err := m.systemctl(ctx, "list-units", "--type=service", "--all", "--plain", "--no-legend", "--no-pager")
	if err != nil {
		return nil, err
	}
	var units []string
	for line := range strings.Lines(list) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != serviceUnit && words[0] != freezeUnit {
			units = append(units, words[0])
		}
	}
	if len(units) == 0 {
		return nil, nil
	}
	text, err := m.systemctl(ctx, append([]string{"show", "--property=Id,FragmentPath,ExecStart,Type,ActiveState,UnitFileState", "--"}, units...)...)
	if err != nil {
		return nil, err
	}
	var out []string
	for block := range strings.SplitSeq(text, "\n\n") {
		if p := parseProperties(block); mayDrive(p) {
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
		return slices.ContainsFunc(systemFolders, func(dir string) bool { return strings.HasPrefix(path, dir) })
	}
	return program != "" && p["Type"] != "oneshot" && (p["ActiveState"] == "active" || p["UnitFileState"] == "enabled") &&
		!(ofSystem(p["FragmentPath"]) && ofSystem(program))
}
