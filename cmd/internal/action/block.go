package action

import (
	"cmp"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
)

// A Block is a part of a command's output, for a view that can lay out more than lines of text.
type Block struct {
	Kind BlockKind `json:"kind"`
	Text string    `json:"text,omitempty"`
	// Rows is set for a table, and starts with the header.
	Rows [][]string `json:"rows,omitempty"`
	// Old and New are the complete values of a difference. Each is nil if there is none, or if it is secret.
	Old *string `json:"old,omitempty"`
	New *string `json:"new,omitempty"`
}

// A BlockKind selects the layout of a Block.
type BlockKind string

// The kinds of blocks.
const (
	Text       BlockKind = "text"
	Warning    BlockKind = "warning"
	Table      BlockKind = "table"
	Difference BlockKind = "difference" // Text describes the change of one value
)

// DifferenceOf returns the block for a change of one variable. If either side is a secret, it omits both
// values, because a setting that a secret replaces may have the same value.
func DifferenceOf(d fleetconfig.Change) Block {
	e, verb := cmp.Or(d.New, d.Old), "changes"
	switch {
	case d.Old == nil:
		verb = "is added"
	case d.New == nil:
		verb = "is removed"
	}
	b := Block{Kind: Difference, Text: fmt.Sprintf("%s %s for %s.", e.Name, verb, describeScope(e.Scope))}
	if e.Secret != nil || d.Old != nil && d.Old.Secret != nil {
		b.Text = "The secret " + b.Text
		return b
	}
	if d.Old != nil {
		b.Old = &d.Old.Value
	}
	if d.New != nil {
		b.New = &d.New.Value
	}
	return b
}

func describeScope(s fleetconfig.Scope) string {
	text := "the whole fleet"
	switch {
	case s.Robot != "":
		text = s.Robot
	case len(s.Labels) > 0:
		text = "the robots with " + human.FormatLabels(s.Labels)
	}
	if s.Component != "" {
		text = s.Component + " on " + text
	}
	return text
}
