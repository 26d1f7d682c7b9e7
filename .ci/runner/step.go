package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	stepsDir = ".ci/steps"
	prelude  = ".ci/prelude"
)

var (
	suites = []string{"run", "long"}

	errHeader   = errors.New("invalid header")
	errUnlisted = errors.New("each step must be in run.list or long.list, once")
	errUnknown  = errors.New("unknown step")

	headerLine = regexp.MustCompile(`^# ([a-z]+): (.*)$`)
	ciPath     = regexp.MustCompile(`\.ci(/[\w-]+)+(\.\w+)?`)
)

// A step is a script in stepsDir. The package comment describes its header.
type step struct {
	name, suite   string
	builds, tests []string // patterns of Go packages
	paths         []string // with the script, and the files in .ci that it names
	needs         needs
	lowPriority   bool
}

func (s step) script() string { return stepsDir + "/" + s.name }

// loadSteps returns the steps of all suites, in the order of their lists.
func loadSteps(root string) (steps []step, err error) {
	files, err := os.ReadDir(filepath.Join(root, stepsDir))
	if err != nil {
		return nil, err
	}
	listed := map[string]int{}
	for _, suite := range suites {
		list, err := os.ReadFile(filepath.Join(root, stepsDir, suite+".list"))
		if err != nil {
			return nil, err
		}
		listed[suite+".list"]++
		for name := range strings.FieldsSeq(string(list)) {
			s := step{name: name, suite: suite}
			if err := s.read(root); err != nil {
				return nil, fmt.Errorf("step %s: %w", name, err)
			}
			listed[name]++
			steps = append(steps, s)
		}
	}
	for _, f := range files {
		if listed[f.Name()] != 1 {
			return nil, fmt.Errorf("%s/%s: %w", stepsDir, f.Name(), errUnlisted)
		}
	}
	return steps, nil
}

// read fills in the step from its script.
func (s *step) read(root string) error {
	text, err := os.ReadFile(filepath.Join(root, s.script()))
	if err != nil {
		return err
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		if !strings.HasPrefix(line, "#") {
			break
		}
		if m := headerLine.FindStringSubmatch(line); m != nil {
			if err := s.set(m[1], strings.Fields(m[2])); err != nil {
				return fmt.Errorf("%w %q: %w", errHeader, line, err)
			}
		}
	}
	if len(s.builds)+len(s.tests)+len(s.paths) == 0 {
		return fmt.Errorf("%w: name the step's inputs with builds, tests or paths", errHeader)
	}
	for _, path := range s.paths {
		if _, err := os.Stat(filepath.Join(root, path)); err != nil {
			return fmt.Errorf("%w: %w", errHeader, err)
		}
	}
	return errors.Join(s.addScript(root, s.script()), s.addScript(root, prelude))
}

func (s *step) set(key string, values []string) error {
	switch key {
	case "builds":
		s.builds = append(s.builds, values...)
	case "tests":
		s.tests = append(s.tests, values...)
	case "paths":
		for _, v := range values {
			s.paths = append(s.paths, filepath.Clean(v)) // as git prints them
		}
	case "priority":
		if s.lowPriority = slices.Equal(values, []string{"low"}); !s.lowPriority {
			return errors.New("the only priority is low")
		}
	case "needs":
		return s.needs.parse(values)
	default:
		return errors.New("unknown key")
	}
	return nil
}

// addScript adds a file or directory in .ci to the step's paths. For a file, it also adds the paths
// in .ci that the file names outside comments.
func (s *step) addScript(root, path string) error {
	info, err := os.Stat(filepath.Join(root, path))
	if errors.Is(err, os.ErrNotExist) || slices.Contains(s.paths, path) {
		return nil // a script may name a temporary file
	} else if err != nil {
		return err
	}
	s.paths = append(s.paths, path)
	if info.IsDir() {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(root, path))
	for line := range strings.Lines(string(text)) {
		code, _, _ := strings.Cut(" "+line, " # ")
		for _, named := range ciPath.FindAllString(code, -1) {
			err = errors.Join(err, s.addScript(root, named))
		}
	}
	return err
}

// selectSteps returns the steps with the given names, in that order. Without names, it returns all.
func selectSteps(all []step, names []string) (steps []step, err error) {
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(s step) bool { return s.name == name })
		if i < 0 && strings.HasPrefix(name, "-") {
			return nil, fmt.Errorf("%w %q; flags go before the names", errUnknown, name)
		} else if i < 0 {
			return nil, fmt.Errorf("%w %q; .ci/run --list and .ci/long --list print the steps", errUnknown, name)
		}
		steps = append(steps, all[i])
	}
	return steps, nil
}

// needs states what a step requires of the machine.
type needs struct {
	root, disk       bool
	cores, memoryGiB int
}

func (n *needs) parse(values []string) (err error) {
	for _, v := range values {
		switch key, number, _ := strings.Cut(v, "="); {
		case v == "root":
			n.root = true
		case v == "disk":
			n.disk = true
		case key == "cores":
			n.cores, err = strconv.Atoi(number)
		case key == "memory":
			n.memoryGiB, err = strconv.Atoi(number)
		default:
			err = fmt.Errorf("unknown need %q", v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
