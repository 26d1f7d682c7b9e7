package consensus

// Current reports whether this voter has applied an entry of the current Raft term. Such a voter
// has all earlier decisions, including entries that were still uncertified when all voters shut
// down.
func (r *Replica) Current() bool {
	e := r.engine.Load()
	if e == nil {
		return false
	}
	s := e.raft.Stats()
	return s["last_log_term"] == s["term"] && s["applied_index"] == s["last_log_index"]
}
