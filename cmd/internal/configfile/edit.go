package configfile

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/yamlfile"
	"github.com/starling-swarm/starling/gossip/member"
)

// An Assignment sets a variable within a scope, or removes it.
type Assignment struct {
	Entry
	Remove bool
}

// Edit returns the file with the changes. It keeps comments, order and layout. It refuses changes
// that add a problem, with an error of type [Problems]. Problems that the file already has do not
// count, so that they can be fixed one at a time.
func (f *File) Edit(changes []Assignment, robots []member.Member) (*File, error) {
	if problems := f.check(changes, robots); len(problems) > 0 {
		return nil, problems
	}
	return f.rewrite(changes, f.BasedOn)
}

// Rebase returns the file with another value of BasedOn.
func (f *File) Rebase(version uint64) (*File, error) { return f.rewrite(nil, version) }

// merge returns the entries that the changes leave alone, followed by the new entries, of which the
// first has index firstNew.
func (f *File) merge(changes []Assignment) (all []Entry, firstNew int) {
	changed := lists.SetOf(changes, func(c Assignment) id { return idOf(&c.Entry.Entry) })
	all = slices.DeleteFunc(slices.Clone(f.Entries), func(e Entry) bool { return changed[idOf(&e.Entry)] })
	firstNew = len(all)
	for _, c := range changes {
		if !c.Remove {
			all = append(all, c.Entry)
		}
	}
	return all, firstNew
}

// check returns the problems that the changes would add.
func (f *File) check(changes []Assignment, robots []member.Member) Problems {
	_, before := build(f.Entries, robots)
	known := lists.SetOf(before, func(p Problem) string { return p.Text })
	all, firstNew := f.merge(changes)
	_, problems := build(all, robots)
	problems = slices.DeleteFunc(problems, func(p Problem) bool { return p.index < firstNew && known[p.Text] })
	secrets := f.secrets()
	for _, e := range all[firstNew:] {
		if e.Secret == nil && secrets[idOf(&e.Entry)] { // its new value would be stored in clear
			problems = append(problems, Problem{Source: e.Source, Text: fmt.Sprintf("%s is a secret for %s; change it with starling secret set, or first remove it with starling secret rm", e.Name, e.Scope)})
		}
	}
	return problems.compact()
}

func (f *File) secrets() map[id]bool {
	secrets := lists.Filter(f.Entries, func(e Entry) bool { return e.Secret != nil })
	return lists.SetOf(secrets, func(e Entry) id { return idOf(&e.Entry) })
}

// rewrite returns the file with the changes in its text.
func (f *File) rewrite(changes []Assignment, basedOn uint64) (*File, error) {
	var edits []yamlfile.Edit
	old, sections := map[id][]Entry{}, map[string][]string{}
	for _, e := range f.Entries {
		old[idOf(&e.Entry)], sections[sectionOf(&e.Entry)] = append(old[idOf(&e.Entry)], e), e.keys[:len(e.keys)-1]
	}
	for _, c := range changes {
		e := &c.Entry.Entry
		was := old[idOf(e)]
		if !c.Remove && len(was) == 1 && sameContent(&was[0].Entry, e) {
			continue
		}
		keys := standardKeys(e)
		if section, ok := sections[sectionOf(e)]; ok { // labels can be spelled in several ways
			keys = child(section, e.Name)
		}
		if !c.Remove {
			edits = append(edits, yamlfile.Edit{Path: keys, Value: yamlfile.Quote(text(e))})
		}
		for _, w := range was {
			if c.Remove || !slices.Equal(w.keys, keys) {
				edits = append(edits, yamlfile.Edit{Path: w.keys})
			}
		}
	}
	if basedOn != f.BasedOn {
		edits = append(edits, yamlfile.Edit{Path: []string{basedOnKey}, Value: strconv.FormatUint(basedOn, 10)})
	}
	data, err := yamlfile.Apply(f.Data, edits, secretsKey) // the long lines of the secrets stay last
	if err != nil {
		return nil, fmt.Errorf("cannot edit %s: %w; edit the file by hand", f.Path, err)
	}
	return Parse(f.Path, data)
}

// sectionOf identifies the mapping that holds an entry.
func sectionOf(e *fleetconfig.Entry) string { return fmt.Sprint(e.Secret != nil, e.Scope) }
