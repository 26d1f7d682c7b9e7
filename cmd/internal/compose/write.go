package compose

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// write writes the resolved compose file into the release's directory.
func (p *project) write(checked *types.Project, dir string) error {
	fixed := object{}
	for name, value := range p.vars.fixed {
		fixed[name] = value
	}
	delete(fixed, "COMPOSE_PROJECT_NAME") // robots name the project after the component
	delete(p.model, "name")
	p.model["x-starling"] = object{"format": 1, "fixed": fixed}
	text, err := yaml.Marshal(mapStrings(p.model, scalar))
	if err != nil {
		return err
	}
	if len(text) > maxDocumentBytes {
		return fmt.Errorf("the merged project is larger than the limit of %d MiB", maxDocumentBytes>>20)
	}
	// Robots with an older Starling read the services and the grace period from separate files.
	started, err := json.Marshal(slices.DeleteFunc(checked.ServiceNames(), func(name string) bool {
		s, source := checked.Services[name], as[object](as[object](p.model["services"])[name])
		return s.GetScale() == 0 || hasUnknown(source["scale"]) || hasUnknown(as[object](source["deploy"])["replicas"])
	}))
	files := map[string][]byte{manifest.ComposeFiles[0]: text, manifest.ComposeServices: started}
	if grace := longestGrace(checked); grace > 0 {
		files[manifest.ComposeGrace] = fmt.Append(nil, math.Ceil(grace.Seconds()))
	}
	for name, data := range files {
		path := filepath.Join(dir, name) // a mount of the whole project has put the original there
		err = errors.Join(err, os.RemoveAll(path), os.WriteFile(path, data, 0o644))
	}
	return err
}

// scalar prepares a string for YAML encoding, and restores the $ of its variable references. It
// forces quotes in two cases. Multi-line text needs them because the encoder's block style loses
// leading white space. A bare = or << needs them because it has a special meaning in YAML 1.1.
func scalar(text string) any {
	if text = unmark(text); strings.Contains(text, "\n") || text == "=" || text == "<<" {
		return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: text}
	}
	return text
}

// mapStrings returns a copy of a model in which f has replaced each string value.
func mapStrings[T any](v any, f func(string) T) any {
	switch v := v.(type) {
	case string:
		return f(v)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = mapStrings(v[i], f)
		}
		return out
	case object:
		out := make(object, len(v))
		for key := range v {
			out[key] = mapStrings(v[key], f)
		}
		return out
	}
	return v
}
