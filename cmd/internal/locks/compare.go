package locks

import (
	"cmp"
	"slices"
	"strings"
)

// A Change is a dependency that two builds differ in. From is empty for one that was added, To for
// one that was removed.
type Change struct {
	Kind string   `json:"kind"`
	Name string   `json:"name"`
	From []string `json:"from"`
	To   []string `json:"to"`
}

// What is "added", "removed" or "changed".
func (c Change) What() string {
	switch {
	case len(c.From) == 0:
		return "added"
	case len(c.To) == 0:
		return "removed"
	}
	return "changed"
}

// Compare lists what differs, by kind and name. A dependency that moves from one file to another,
// as from requirements.txt to uv.lock, is no change. Of a kind that has a file with a fault on
// either side nothing can be said.
func Compare(before, now []File) []Change {
	type key struct{ kind, name string }
	all, unread := map[key]*[2][]string{}, map[string]bool{}
	for side, files := range [][]File{before, now} {
		for _, f := range files {
			unread[f.Kind] = unread[f.Kind] || f.Fault != ""
			for name, versions := range f.Packages {
				k := key{f.Kind, name}
				if all[k] == nil {
					all[k] = &[2][]string{{}, {}}
				}
				for _, v := range versions {
					all[k][side] = with(all[k][side], v)
				}
			}
		}
	}
	out := []Change{}
	for k, v := range all {
		if !unread[k.kind] && !slices.Equal(v[0], v[1]) {
			out = append(out, Change{k.kind, k.name, v[0], v[1]})
		}
	}
	slices.SortFunc(out, func(a, b Change) int { return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name)) })
	return out
}
