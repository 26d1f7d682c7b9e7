package config

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// A Setting is one key of a flat YAML file, with its value or the values of its list.
type Setting struct {
	Key    string
	Values []string
}

// Settings parses a flat YAML file and returns its keys and values in order. Errors show the line
// and mark the column.
func Settings(data []byte) ([]Setting, error) {
	pairs, err := yamlfile.Pairs("", data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return lists.Map(pairs, func(p yamlfile.Pair) Setting { return Setting{p.Key, p.Values} }), nil
}

// Line returns the line number of a key in a flat YAML file, counting from 1. It returns 0 if the
// key is missing.
func Line(data []byte, key string) int {
	pairs, _ := yamlfile.Pairs("", data) // Settings reports the error
	for _, p := range pairs {
		if p.Key == key {
			return p.Line
		}
	}
	return 0
}
