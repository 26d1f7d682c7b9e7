package invariant

// A leaderTerm is one leadership: raft's terms start again with each generation.
type leaderTerm struct {
	generation uint32
	term       uint64
}

// leaderships are who led when.
type leaderships map[leaderTerm]string

// secondLeader is a finding if a term has two leaders.
func (l leaderships) secondLeader(r leaderTerm, who string) []finding {
	first, known := l[r]
	if !known {
		l[r] = who
		return nil
	}
	if first != who {
		return []finding{newFinding("one-leader", "%s and %s both lead in term %d of generation %d", first, who, r.term, r.generation)}
	}
	return nil
}
