// Package strict reads and writes the YAML of scenarios. It forwards to package yamlfile, which
// documents the rules and the struct tags.
package strict

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
)

// MaxBytes and MaxLines bound a document.
const (
	MaxBytes = yamlfile.MaxBytes
	MaxLines = yamlfile.MaxLines
)

// Numbers is a value written as a list of numbers, such as a point.
type Numbers interface{ yamlfile.Numbers }

// Checker is a value that validates itself.
type Checker interface{ yamlfile.Checker }

// A Problem is one error in a document.
type Problem yamlfile.Problem

// Error returns the position, the message and the source line.
func (p *Problem) Error() string { return (*yamlfile.Problem)(p).Error() }

// A Document holds the positions of decoded values.
type Document yamlfile.Document

// At calls [yamlfile.Document.At].
func (doc *Document) At(path, message string) *Problem {
	return (*Problem)((*yamlfile.Document)(doc).At(path, message))
}

// Has calls [yamlfile.Document.Has].
func (doc *Document) Has(path string) bool { return (*yamlfile.Document)(doc).Has(path) }

// Decode reads data into the struct at v. Each error in the document is a *Problem.
func Decode(file string, data []byte, v any) (*Document, error) {
	doc, err := yamlfile.Format{}.Decode(file, data, v)
	return (*Document)(doc), convert(err)
}

// convert converts the problems in err to this package's Problem type, so that callers can match
// them with errors.As.
func convert(err error) error {
	switch e := err.(type) {
	case *yamlfile.Problem:
		return (*Problem)(e)
	case interface{ Unwrap() []error }:
		return errors.Join(lists.Map(e.Unwrap(), convert)...)
	}
	return err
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
func Join(list []*Problem) error {
	all := lists.Map(list, func(p *Problem) *yamlfile.Problem { return (*yamlfile.Problem)(p) })
	return convert(yamlfile.Join(all))
}

// ParseDuration calls [human.Duration].
func ParseDuration(s string) (time.Duration, error) { return human.Duration(s) }

// FormatDuration calls [yamlfile.FormatDuration].
func FormatDuration(t time.Duration) string { return yamlfile.FormatDuration(t) }
