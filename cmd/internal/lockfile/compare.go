package lockfile

import (
	"cmp"
	"slices"
	"strings"
)

// A Change is a dependency that differs between two builds. From is empty if it was added, and To
// is empty if it was removed.
type Change struct {
	Kind string   `json:"kind"`
	Name string   `json:"name"`
	From []string `json:"from"`
	To   []string `json:"to"`
}

// Action returns "added", "removed" or "changed".
func (c Change) Action() string {
	switch {
	case len(c.From) == 0:
		return "added"
	case len(c.To) == 0:
		return "removed"
	}
	return "changed"
}

// Compare returns the differences between two sets of lock files, sorted by kind and name. A
// dependency that moves between files, such as from requirements.txt to uv.lock, is not a change.
// If a lock file is unreadable in either set, all dependencies of that file's kind are omitted.
func Compare(before, now []File) []Change {
	type key struct{ kind, name string }
	all, unread := map[key]*[2][]string{}, map[string]bool{}
	for side, files := range [][]File{before, now} {
		for _, f := range files {
			unread[f.Kind] = unread[f.Kind] || f.Error != ""
			for name, versions := range f.Packages {
				k := key{f.Kind, name}
				if all[k] == nil {
					all[k] = &[2][]string{{}, {}}
				}
				for _, v := range versions {
					all[k][side] = insertSorted(all[k][side], v)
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
