package fleetconfig

import (
	"maps"
	"slices"

	"github.com/starling-swarm/starling/gossip/member"
)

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
