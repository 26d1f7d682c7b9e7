package settingsbuild

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/configfile"
)

const (
	// MaxNames is the number of names that a message lists.
	MaxNames = 8
	// maxRobotRows is the number of robots up to which their values of one variable get a row each.
	maxRobotRows = 5
	// maxShownBytes is the length of a value in a table, without --verbose.
	maxShownBytes = 48
)

// An Action is the kind of a Change.
type Action string

// The kinds of changes. Sealed means that a secret has only been encrypted for other owners.
const (
	Added   Action = "added"
	Changed Action = "changed"
	Removed Action = "removed"
	Sealed  Action = "sealed"
)

// A Change is the form of a fleetconfig.Change in the output. Old and New are missing if there is no
// such value, or if it is a secret.
type Change struct {
	Action    Action            `json:"action"`
	Name      string            `json:"name"`
	Robot     string            `json:"robot,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
	Component string            `json:"component,omitempty"`
	Secret    bool              `json:"secret"`
	Old       *string           `json:"old,omitempty"`
	New       *string           `json:"new,omitempty"`
}

func changesOf(differences []fleetconfig.Change) []Change {
	value := func(e *fleetconfig.Entry) *string {
		if e == nil || e.Secret != nil {
			return nil
		}
		return &e.Value
	}
	all := []Change{}
	for _, d := range differences {
		e := cmp.Or(d.New, d.Old)
		c := Change{Action: Changed, Name: e.Name, Robot: e.Robot, Labels: e.Labels, Component: e.Component, Secret: e.Secret != nil, New: value(d.New)}
		if !c.Secret { // the setting that a secret replaces may have the same value
			c.Old = value(d.Old)
		}
		switch {
		case d.Old == nil:
			c.Action = Added
		case d.New == nil:
			c.Action = Removed
		case configfile.Resealed(d):
			c.Action = Sealed
		}
		all = append(all, c)
	}
	return all
}

// Values describes the old and the new value.
func (c *Change) Values(full bool) string {
	show := func(value *string) string {
		if value == nil {
			return "(secret)"
		}
		text := *value
		if text == "" || text != human.Printable(strings.TrimSpace(text)) {
			text = strconv.Quote(text)
		}
		if !full && len(text) > maxShownBytes {
			text = fmt.Sprintf("%s… (%d bytes)", strings.ToValidUTF8(text[:maxShownBytes], ""), len(*value))
		}
		return text
	}
	switch {
	case c.Action == Removed:
		return show(c.Old)
	case c.Action == Changed && !c.Secret:
		return show(c.Old) + " → " + show(c.New)
	}
	return show(c.New)
}

// groupChanges returns the changes by variable. Similar changes of many robots form one group, unless
// full is set.
func groupChanges(changes []Change, full bool) (groups [][]Change) {
	similar := func(c Change) string { return fmt.Sprint(c.Robot != "", c.Action, " ", c.Component, " ", c.Secret) }
	changes = slices.Clone(changes)
	slices.SortStableFunc(changes, func(a, b Change) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(similar(a), similar(b))) })
	for len(changes) > 0 {
		n := 1
		for n < len(changes) && changes[n].Name == changes[0].Name && similar(changes[n]) == similar(changes[0]) {
			n++
		}
		if !full && n > maxRobotRows && changes[0].Robot != "" {
			groups = append(groups, changes[:n])
		} else {
			groups = slices.AppendSeq(groups, slices.Chunk(changes[:n], 1))
		}
		changes = changes[n:]
	}
	return groups
}

// PrintChanges prints a table of changes.
func PrintChanges(c *cli.Env, changes []Change) {
	rows, shortened := [][]string{{"  CHANGE", "VARIABLE", "FOR", "VALUE"}}, false
	for _, group := range groupChanges(changes, c.Verbose) {
		first := &group[0]
		scope, value := fleetconfig.Scope{Robot: first.Robot, Labels: first.Labels, Component: first.Component}.String(), first.Values(c.Verbose)
		shortened = shortened || len(group) > 1 || value != first.Values(true)
		if len(group) > 1 {
			scope = strings.Replace(scope, "robot "+first.Robot, human.Count(len(group), "robot"), 1)
			if slices.ContainsFunc(group, func(o Change) bool { return o.Values(true) != first.Values(true) }) {
				last := &group[len(group)-1]
				value = fmt.Sprintf("%s: %s, %s: %s, …, %s: %s", first.Robot, value, group[1].Robot, group[1].Values(false), last.Robot, last.Values(false))
			}
		}
		rows = append(rows, []string{"  " + string(first.Action), first.Name, scope, value})
	}
	c.Table(rows)
	if shortened {
		c.Print("  (shortened; to see every value, run: starling config diff -v)")
	}
}
