// Package strict reads and writes the YAML of scenarios. It forwards to package yamlfile, which
// documents the rules and the struct tags.
package strict

import (
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// MaxBytes and MaxLines bound a document.
const (
	MaxBytes = yamlfile.MaxBytes
	MaxLines = yamlfile.MaxLines
)

type (
	// Numbers is a value written as a list of numbers, such as a point.
	Numbers = yamlfile.Numbers
	// Checker is a value that validates itself.
	Checker = yamlfile.Checker
	// A Problem is one error in a document.
	Problem = yamlfile.Problem
	// A Document holds the positions of decoded values.
	Document = yamlfile.Document
)

// Decode reads data into the struct at v.
func Decode(file string, data []byte, v any) (*Document, error) {
	return yamlfile.Format{}.Decode(file, data, v)
}

// Encode writes the struct at v in canonical form.
func Encode(v any) []byte { return yamlfile.Format{}.Encode(v) }

// Fill calls [yamlfile.Fill].
func Fill(v any) { yamlfile.Fill(v) }

// Check calls [yamlfile.Check].
func Check(v any, bad func(path, message string)) { yamlfile.Check(v, bad) }

// Clone calls [yamlfile.Clone].
func Clone[T any](v *T) *T { return yamlfile.Clone(v) }

// Each calls [yamlfile.Each].
func Each[T any](v any, do func(path string, value *T)) { yamlfile.Each(v, do) }

// Join calls [yamlfile.Join].
func Join(list []*Problem) error { return yamlfile.Join(list) }

// ParseDuration calls [human.Duration].
func ParseDuration(s string) (time.Duration, error) { return human.Duration(s) }

// FormatDuration calls [yamlfile.FormatDuration].
func FormatDuration(t time.Duration) string { return yamlfile.FormatDuration(t) }
