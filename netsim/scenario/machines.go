package scenario

import (
	"slices"
	"strconv"
)

// A Machine is one computer of a scenario.
type Machine struct {
	Name  string
	Kind  string // Robots, Bases or Operators
	Group int    // index in Fleet for a robot, in Operators for an operator; otherwise 0
	Index int    // zero-based index within the group, or among the base machines
}

// Machines returns all machines: operators, then base machines, then robots by group.
func (s *Scenario) Machines() []Machine {
	var list []Machine
	for i, o := range s.Operators {
		list = append(list, Machine{Name: o.Name, Kind: Operators, Group: i})
	}
	for i := range s.Base.Count {
		list = append(list, Machine{Name: "base-" + strconv.Itoa(i+1), Kind: Bases, Index: i})
	}
	for g := range s.Fleet {
		for i := range s.Fleet[g].Count {
			list = append(list, Machine{Name: s.Fleet[g].Robot(i), Kind: Robots, Group: g, Index: i})
		}
	}
	return list
}

// Robot returns the name of the group's robot with the zero-based index i.
func (g *Group) Robot(i int) string { return g.Name + "-" + strconv.Itoa(i+1) }

// Who returns the names of the machines that match t, in the order of Machines. The result is empty
// if t depends on run-time state (see Term.Truth) or matches no machine.
func (s *Scenario) Who(t Term) []string { return s.machinesOf(s.Machines(), t) }

func (s *Scenario) machinesOf(machines []Machine, t Term) (names []string) {
	for _, m := range machines {
		if s.matches(m, t) {
			names = append(names, m.Name)
		}
	}
	return names
}

func (s *Scenario) matches(m Machine, t Term) bool {
	switch {
	case t.Truth():
		return false
	case t.Value == "":
		return t.Key == All || t.Key == m.Kind || t.Key == m.Name || m.Kind == Robots && t.Key == s.Fleet[m.Group].Name && !s.hasMachine(t.Key)
	case m.Kind != Robots:
		return false
	case t.Key == keySite && s.Fleet[m.Group].Labels[keySite] == "":
		return s.Fleet[m.Group].Site == t.Value
	case t.Key == keyModel:
		return s.Fleet[m.Group].Model == t.Value
	case t.Key == keyGroup:
		return s.Fleet[m.Group].Name == t.Value
	}
	return s.Fleet[m.Group].Labels[t.Key] == t.Value
}

// hasMachine reports whether a machine has the given name. A machine name takes precedence over a
// group name.
func (s *Scenario) hasMachine(name string) bool {
	return slices.ContainsFunc(s.Machines(), func(m Machine) bool { return m.Name == name })
}
