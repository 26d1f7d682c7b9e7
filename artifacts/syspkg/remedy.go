package syspkg

import (
	"slices"
	"strings"
)

// Names returns the names under which a distribution may have the package. Debian 13 and Ubuntu 24.04 have
// added the suffix t64 to many libraries.
func (p *Package) Names() []string {
	if p.Name == "" {
		return nil
	}
	if len(p.Libraries) == 0 || p.declared() {
		return []string{p.Name}
	}
	if older, renamed := strings.CutSuffix(p.Name, "t64"); renamed {
		return []string{p.Name, older}
	}
	return []string{p.Name, p.Name + "t64"}
}

func (p *Package) allows(version string) bool {
	return !slices.ContainsFunc(p.Constraints, func(c Constraint) bool { return !c.Allows(version) })
}

// remedy returns the arguments of "apt install" that give s a suitable version, or nil if none is known.
func (p *Package) remedy(s *System) []string {
	// The newest version suits only lower bounds.
	newest := !slices.ContainsFunc(p.Constraints, func(c Constraint) bool { return c.Relation[0] != '>' })
	for _, name := range p.Names() {
		versions := s.Offers[name]
		if len(s.Offers) == 0 {
			if newest {
				return []string{name}
			}
			versions = []string{p.Version}
			for _, c := range p.Constraints {
				if strings.HasSuffix(c.Relation, "=") {
					versions = append(versions, c.Version)
				}
			}
		}
		if i := slices.IndexFunc(versions, p.allows); i >= 0 && newest {
			return []string{name}
		} else if i >= 0 {
			return []string{"--allow-downgrades", name + "=" + versions[i]}
		}
	}
	return nil
}
