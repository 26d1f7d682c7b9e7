package compose

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Limits of a project. The manual lists them.
const (
	maxFileBytes = 1 << 20
	maxInputs    = 1000 // references to compose files and their .env files
	maxDepth     = 64
	maxValues    = 100_000 // in one document, with aliases expanded
	maxServices  = 256
)

// inputs selects the files of a project and enforces the limits before compose-go reads them.
type inputs struct {
	report *report
	dirs   []string // directories of the files seen so far, starting with the project's
	count  int
	known  map[string]string // the values of variables
}

// topLevel returns the compose files to load for path. By default it returns path alone, as with
// "docker compose -f". There are two exceptions. If the first file in COMPOSE_FILE is path, it
// returns all files in COMPOSE_FILE. If COMPOSE_FILE is not set and path has a default name, it
// returns path and its override file, as with "docker compose up".
func (in *inputs) topLevel(path string, vars *variables) []string {
	dir, name := filepath.Split(path)
	if list := vars.values["COMPOSE_FILE"]; list != "" {
		files := strings.Split(list, cmp.Or(vars.values["COMPOSE_PATH_SEPARATOR"], ":"))
		for i, file := range files {
			files[i] = absolute(dir, fromProject(file, dir))
		}
		if files[0] == path {
			return files
		}
		in.report.warn("COMPOSE_FILE", "is ignored, because it does not start with "+name,
			"to merge the files in COMPOSE_FILE, ship "+filepath.Base(files[0]))
		return []string{path}
	}
	stems := []string{strings.TrimSuffix(name, filepath.Ext(name))}
	standard := slices.Contains(manifest.ComposeFiles, name)
	if standard {
		stems = []string{"compose", "docker-compose"}
	}
	for _, stem := range stems {
		for _, override := range []string{stem + ".override.yml", stem + ".override.yaml"} {
			if _, err := os.Stat(dir + override); err != nil {
				continue
			}
			if standard {
				in.report.warn(override, "is merged into the release, because \"docker compose up\" also merges it",
					"to exclude it, set COMPOSE_FILE="+name+" in .env")
				return []string{path, dir + override}
			}
			in.report.warn(override, "is not merged automatically, because "+name+" is not a standard compose file name such as compose.yaml",
				"to merge it, set COMPOSE_FILE="+name+":"+override+" in .env")
		}
	}
	return []string{path}
}

func absolute(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}

// check applies the project limits, such as the maximum file size, to a file that the project
// refers to. compose-go does not reveal which file contains the reference, so a relative path is
// tried in all directories seen so far.
func (in *inputs) check(path string) error {
	if strings.Contains(path, "://") || strings.HasPrefix(path, "git@") {
		return fmt.Errorf("%s is a remote file: download it, and refer to the copy", path)
	}
	if in.count++; in.count > maxInputs {
		return fmt.Errorf("the project refers to other compose files more than %d times", maxInputs)
	}
	for _, dir := range in.dirs {
		file := absolute(dir, path)
		info, err := os.Stat(file)
		if err != nil {
			continue // the loader reports a missing file
		}
		if dir = file; !info.IsDir() {
			dir, err = filepath.Dir(file), in.checkFile(file)
		}
		if err != nil {
			return err
		}
		if slices.Contains(in.dirs, dir) {
			continue
		}
		in.dirs = append(in.dirs, dir)
		if err := in.check(filepath.Join(dir, ".env")); err != nil {
			return err
		}
	}
	return nil
}

func (in *inputs) checkFile(path string) error {
	if name := filepath.Base(path); strings.HasPrefix(name, ".env") || strings.HasSuffix(name, ".env") {
		return in.checkEnvFile(path)
	}
	data, err := bounded.ReadFile(path, "a compose file", maxFileBytes)
	for d := yaml.NewDecoder(bytes.NewReader(data)); err == nil; {
		var doc yaml.Node
		if d.Decode(&doc) != nil {
			break // the end, or a syntax error that the loader reports
		}
		err = in.checkNode(filepath.Base(path), &doc, 0)
	}
	return err
}

// checkEnvFile checks the env file of an included project. compose-go resolves such a file
// completely at build time, so checkEnvFile warns about references to variables that only robots
// define.
func (in *inputs) checkEnvFile(path string) error {
	values, err := readEnvFile(path, maxFileBytes, in.known)
	if names := openNames(values); len(names) > 0 {
		in.report.warn(strings.TrimPrefix(path, in.dirs[0]+"/"), "is resolved at build time, so it ignores a robot's values for "+
			strings.Join(names, ", "), "move the lines that use these variables to the top-level .env")
	}
	return err
}

func (in *inputs) checkNode(file string, n *yaml.Node, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("%s:%d: values are nested more than %d levels deep", file, n.Line, maxDepth)
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value == "environment" {
			in.warnOfNumbers(file, cmp.Or(child.Alias, child))
		}
		if err := in.checkNode(file, child, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// warnOfNumbers warns about unquoted environment values that Docker parses as numbers and thereby
// changes, such as 1.10 and 010.
func (in *inputs) warnOfNumbers(file string, environment *yaml.Node) {
	for _, n := range environment.Content {
		var value any
		if n.Kind == yaml.ScalarNode && n.Decode(&value) == nil && value != nil && fmt.Sprint(value) != n.Value {
			in.report.warn(fmt.Sprintf("%s:%d", file, n.Line),
				fmt.Sprintf("compose reads %s as %v", n.Value, value), "to keep the value as typed, put it in quotes")
		}
	}
}
