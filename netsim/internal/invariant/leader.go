package invariant

// A leaderTerm identifies a Raft term. Terms restart with each generation.
type leaderTerm struct {
	generation uint32
	term       uint64
}

// leaderships maps each term to its leader.
type leaderships map[leaderTerm]string

// secondLeader records the named machine as the leader of a term. It returns a finding if the term
// already has a different leader.
func (l leaderships) secondLeader(r leaderTerm, who string) []finding {
	first, known := l[r]
	if !known {
		l[r] = who
		return nil
	}
	if first != who {
		return []finding{newFinding("one-leader", "%s and %s are both leader in term %d of generation %d", first, who, r.term, r.generation)}
	}
	return nil
}
