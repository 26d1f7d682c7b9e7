package configfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
)

// maxProblems bounds the problems that one error lists.
const maxProblems = 20

// A Problem is a reason to refuse an entry.
type Problem struct {
	Source string // as in Entry
	Text   string
	// UnknownRobot is set if the entry is for a robot that the swarm does not have.
	UnknownRobot string

	index int // of the entry
}

// String returns the position and the text.
func (p Problem) String() string { return strings.TrimPrefix(p.Source+": "+p.Text, ": ") }

// Problems is a list of problems, and an error.
type Problems []Problem

// Error returns one line for each problem.
func (all Problems) Error() string {
	return strings.Join(human.Shorten(lists.Map(all, Problem.String), maxProblems), "\n")
}

// Document returns the unsealed document that gives the file's entries to the robots. It omits the
// entries that have problems, so it must be released only if there are none.
func (f *File) Document(robots []member.Member) (*fleetconfig.Document, Problems) {
	doc, problems := build(f.Entries, robots)
	return doc, problems.compact()
}

// compact keeps only the first problem about each unknown robot.
func (all Problems) compact() Problems {
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(p Problem) bool {
		repeated := p.UnknownRobot != "" && seen[p.UnknownRobot]
		seen[p.UnknownRobot] = true
		return repeated
	})
}

// build returns the document of the valid entries, and a problem for each other entry.
func build(entries []Entry, robots []member.Member) (*fleetconfig.Document, Problems) {
	var problems Problems
	var valid []int
	names, unknown := namesOf(robots), map[string]Problem{} // the search for a similar name is slow
	for i, e := range entries {
		switch _, known := slices.BinarySearch(names, e.Robot); {
		case e.Robot != "" && !known:
			p, found := unknown[e.Robot]
			if !found {
				p = unknownRobot("", e.Robot, names)
				unknown[e.Robot] = p
			}
			p.Source, p.index = e.Source, i
			problems = append(problems, p)
		case e.Secret != nil && len(e.Secret.ForOwners) == 0:
			problems = append(problems, Problem{Source: e.Source, index: i, Text: e.Name + ": the value is not an encrypted secret; to enter it, run: starling secret set"})
		default:
			valid = append(valid, i)
		}
	}
	// One problem can hide others, so repeat the check without the refused entries.
	for round := 0; ; round++ {
		if round == maxProblems {
			valid = nil
		}
		list := lists.Map(valid, func(i int) fleetconfig.Entry { return entries[i].Entry })
		doc, err := fleetconfig.New(list, robots)
		if err == nil {
			slices.SortStableFunc(problems, func(a, b Problem) int { return cmp.Compare(a.index, b.index) })
			return doc, problems
		}
		refused := map[int]bool{}
		for _, err := range err.(interface{ Unwrap() []error }).Unwrap() { // New joins EntryErrors
			if bad, ok := errors.AsType[*fleetconfig.EntryError](err); ok {
				i := valid[bad.Index]
				problems, refused[i] = append(problems, Problem{Source: entries[i].Source, Text: bad.Error(), index: i}), true
			}
		}
		valid = slices.DeleteFunc(valid, func(i int) bool { return refused[i] })
	}
}

// namesOf returns the sorted names of the robots.
func namesOf(robots []member.Member) (names []string) {
	names = lists.Map(robots, func(m member.Member) string { return string(m.ID) })
	slices.Sort(names)
	return names
}

func unknownRobot(source, name string, names []string) Problem {
	p := Problem{Source: source, UnknownRobot: name, Text: fmt.Sprintf("the swarm has no robot named %.60q", name)}
	near := human.Nearest(human.Word(human.Clip(name, 60)), names)
	if i := slices.IndexFunc(names, func(n string) bool { return strings.TrimLeft(n, "0") == name }); i >= 0 {
		near = names[i] // a spreadsheet has dropped the leading zeros
	}
	if near != "" {
		p.Text += "; did you mean " + near + "?"
	}
	return p
}
