package keystore

import (
	"maps"
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// RestoreRoles undoes the changes that a thief with a release key may have made to the roles. The list
// of operators is sound, because it is part of the root. saved is an earlier state of the keys, or p
// itself. jobs names the holders that the member list marks as CI jobs, and own is a person's operator key.
//
// The roles that only operators have are rebuilt. In the other roles, operators regain what they have
// in saved, and a key that is not an operator's stays only if saved has it too.
func (p *People) RestoreRoles(saved *People, jobs []string, own envelope.Key) {
	maps.Copy(p.Holders, saved.Holders)
	persons := slices.DeleteFunc(slices.Clone(p.Operator), func(k envelope.Key) bool {
		known := p
		if slices.Contains(saved.Operator, k) {
			known = saved
		}
		return k != own && (known.IsJob(k) || slices.Contains(jobs, p.Holders[k]))
	})
	p.Roles.Plan = envelope.Keys{Keys: slices.Clone(p.Operator), Threshold: 1}
	p.Roles.Roster = envelope.Keys{Keys: slices.Clone(persons), Threshold: 1}
	p.Roles.Genesis = envelope.Keys{Keys: slices.Clone(persons), Threshold: 1}
	was := []envelope.Keys{saved.Roles.Report, saved.Roles.Estop, saved.Roles.EstopClear}
	for i, role := range []*envelope.Keys{&p.Roles.Report, &p.Roles.Estop, &p.Roles.EstopClear} {
		keys := slices.DeleteFunc(slices.Clone(role.Keys), func(k envelope.Key) bool {
			return slices.Contains(p.Operator, k) || !slices.Contains(was[i].Keys, k)
		})
		for _, k := range persons {
			if slices.Contains(role.Keys, k) || slices.Contains(was[i].Keys, k) || !slices.Contains(saved.Operator, k) {
				keys = append(keys, k)
			}
		}
		if len(keys) == 0 {
			keys = slices.Clone(persons)
		}
		*role = envelope.Keys{Keys: keys, Threshold: max(1, min(was[i].Threshold, uint(len(keys))))}
	}
}
