package scenario

import (
	"embed"
	"fmt"
	"path"
	"strings"
)

//go:embed library/*.yaml
var libraryFiles embed.FS

// An Entry is one scenario of the library.
type Entry struct {
	Name, About string
	Source      []byte // the YAML file, including comments
	Scenario    *Scenario
}

// Library returns the built-in scenarios, sorted by file name. There is one for each family of
// faults, plus some realistic deployments.
func Library() []Entry {
	files, err := libraryFiles.ReadDir("library")
	if err != nil {
		panic("scenario: " + err.Error()) // the files are embedded
	}
	var list []Entry
	for _, f := range files {
		source, err := libraryFiles.ReadFile(path.Join("library", f.Name()))
		if err != nil {
			panic("scenario: " + err.Error())
		}
		s, err := Parse(f.Name(), source)
		if err != nil {
			panic("scenario: library: " + err.Error())
		}
		list = append(list, Entry{Name: s.Name, About: s.About, Source: source, Scenario: s})
	}
	return list
}

// Open returns the library scenario with the given name.
func Open(name string) (*Scenario, error) {
	var names []string
	for _, e := range Library() {
		if e.Name == name {
			return e.Scenario, nil
		}
		names = append(names, e.Name)
	}
	return nil, fmt.Errorf("%w: no built-in scenario %q; available: %s", ErrScenario, name, strings.Join(names, ", "))
}
