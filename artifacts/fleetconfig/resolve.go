package fleetconfig

import (
	"fmt"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/gossip/member"
)

// Robot returns the record that decides a member's values. If the member joined after the document
// was made, Robot returns its current name and labels, and false.
func (d *Document) Robot(m *member.Member) (r Robot, recorded bool) {
	if d != nil {
		if i := slices.IndexFunc(d.Robots, func(r Robot) bool { return r.Key == m.Key }); i >= 0 {
			return d.Robots[i], true
		}
	}
	return RobotOf(m), false
}

// rank orders scopes by precedence: fleet, label, robot. Within each of these, an entry for one
// component wins over an entry for all components.
func (s *Scope) rank() (rank int) {
	switch {
	case s.Robot != "":
		rank = 4
	case len(s.Labels) > 0:
		rank = 2
	}
	if s.Component != "" {
		rank++
	}
	return rank
}

func (s *Scope) selects(labels map[string]string, component string) bool {
	return lists.HasAll(labels, s.Labels) && (s.Component == "" || s.Component == component)
}

// Resolve returns the entry that wins for each variable of one program. An empty component stands
// for any component that no entry names. The error is an [*EntryError] if two labels give a variable
// different values and no entry for the robot overrides them, or if the values are too large.
func (d *Document) Resolve(r Robot, component string) (map[string]*Entry, error) {
	if d == nil {
		return nil, nil
	}
	won, rivals := map[string]int{}, map[string]int{} // indexes of entries, by variable
	for _, i := range slices.Concat(d.shared, d.byRobot[r.Name]) {
		e := &d.Entries[i]
		if !e.selects(r.Labels, component) {
			continue
		}
		switch best, found := won[e.Name]; {
		case !found || e.rank() > d.Entries[best].rank():
			won[e.Name] = i
			delete(rivals, e.Name)
		case e.rank() == d.Entries[best].rank() && !sameValue(e, &d.Entries[best]):
			rivals[e.Name] = i
		}
	}
	out, total := make(map[string]*Entry, len(won)), 0
	for _, name := range slices.Sorted(maps.Keys(won)) {
		e := &d.Entries[won[name]]
		if i, found := rivals[name]; found {
			return nil, &EntryError{i, fmt.Errorf("%s: robot %s gets different values from %s and %s; remove one of them, or set a value for the robot", name, r.Name, e.Scope, d.Entries[i].Scope)}
		}
		if out[name], total = e, total+e.size(); total > MaxProgramBytes {
			return nil, &EntryError{won[name], fmt.Errorf("%s: the values of robot %s exceed %d bytes in total; ship large data as a release", name, r.Name, MaxProgramBytes)}
		}
	}
	return out, nil
}

// size is an upper bound on the entry's length in an environment.
func (e *Entry) size() int {
	if e.Secret != nil {
		return len(e.Name) + len(e.Secret.ForOwners)
	}
	return len(e.Name) + len(e.Value)
}

func sameValue(a, b *Entry) bool {
	if a.Secret != nil && b.Secret != nil {
		return a.Secret.ID == b.Secret.ID
	}
	return a.Secret == b.Secret && a.Value == b.Value
}

// components returns "" and the components that entries name, sorted.
func (d *Document) components() []string {
	names := []string{""}
	for i := 0; d != nil && i < len(d.Entries); i++ {
		names = lists.AppendNew(names, d.Entries[i].Component)
	}
	slices.Sort(names)
	return names
}

// A Change is a variable of one robot that differs between two documents.
type Change struct {
	Robot member.Index
	// Component is empty if the change applies to all components that have no Change of their own.
	Component string
	Name      string
	// Old is nil for a variable that the robot did not have. That includes a secret that was not sealed
	// for the robot. New is nil for a variable that is removed.
	Old, New *Entry
}

// Changes lists the variables that change when the robots go from one document to the next, by robot,
// component and name. The first document may be nil. The second must come from [New] for these robots.
func Changes(from, to *Document, robots []member.Member) (all []Change) {
	components := slices.Compact(slices.Sorted(slices.Values(append(from.components(), to.components()...))))
	for i := range robots {
		m := &robots[i]
		general := map[string]Change{}
		for _, component := range components {
			was, is := from.received(m, component), to.received(m, component)
			names := slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(is))
			for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
				c := Change{m.Index, component, name, was[name], is[name]}
				g, covered := general[name]
				if c.Old != nil && c.New != nil && sameValue(c.Old, c.New) || covered && g.Old == c.Old && g.New == c.New {
					continue
				}
				if all = append(all, c); component == "" {
					general[name] = c
				}
			}
		}
	}
	return all
}

// received returns the entries that a member's program gets from the document.
func (d *Document) received(m *member.Member, component string) map[string]*Entry {
	r, recorded := d.Robot(m)
	entries, err := d.Resolve(r, component)
	if err != nil { // a robot that joined later with conflicting labels cannot install the document
		return nil
	}
	maps.DeleteFunc(entries, func(_ string, e *Entry) bool { return e.Secret != nil && !recorded })
	return entries
}

// An Origin is a value of a variable and its source. It never holds the value of a secret.
type Origin struct {
	// Source is a [Scope] as text, "release" or "robot.yaml".
	Source string `cbor:"0,keyasint" json:"source"`
	Value  string `cbor:"1,keyasint" json:"value"`
	Secret bool   `cbor:"2,keyasint" json:"secret"`
}

// A Variable describes one variable of a program.
type Variable struct {
	Name string `cbor:"0,keyasint" json:"name"`
	// Origins starts with the source that wins, followed by those that it overrides.
	Origins []Origin `cbor:"1,keyasint" json:"origins"`
	// Unsealed is set if the winning secret is not encrypted to the robot, so that the program lacks it.
	Unsealed bool `cbor:"2,keyasint" json:"unsealed"`
}

// Explain lists the variables that a sealed document gives to one program, sorted by name.
func (d *Document) Explain(r Robot, component string) (all []Variable) {
	if d == nil {
		return nil
	}
	byName := map[string][]*Entry{}
	for _, i := range slices.Concat(d.shared, d.byRobot[r.Name]) {
		if e := &d.Entries[i]; e.selects(r.Labels, component) {
			byName[e.Name] = append(byName[e.Name], e)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		entries, v := byName[name], Variable{Name: name}
		slices.SortStableFunc(entries, func(a, b *Entry) int { return b.rank() - a.rank() })
		for _, e := range entries {
			v.Origins = append(v.Origins, Origin{Source: e.Scope.String(), Value: e.Value, Secret: e.Secret != nil})
		}
		if s := entries[0].Secret; s != nil {
			v.Unsealed = !slices.ContainsFunc(s.Holders, func(h Robot) bool { return h.Key == r.Key })
		}
		all = append(all, v)
	}
	return all
}

// Outdated names the robots whose name or labels have changed since the document was made, so that it
// would give them other values now.
func (d *Document) Outdated(robots []member.Member) (names []string) {
	components := d.components()
	for i := range robots {
		was, recorded := d.Robot(&robots[i])
		is := RobotOf(&robots[i])
		differs := func(component string) bool {
			old, _ := d.Resolve(was, component) // New has checked the recorded robots
			now, err := d.Resolve(is, component)
			return err != nil || !maps.EqualFunc(old, now, sameValue)
		}
		if recorded && (was.Name != is.Name || !maps.Equal(was.Labels, is.Labels)) && slices.ContainsFunc(components, differs) {
			names = append(names, is.Name)
		}
	}
	return names
}
