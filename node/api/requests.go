package api

// A levelRequest asks for the next feature level.
type levelRequest struct {
	Level uint `json:"level"`
}

// An importRequest names a .star file.
type importRequest struct {
	Path string `json:"path"` // as the node finds it
}

// A labelsRequest changes labels of a member.
type labelsRequest struct {
	Labels map[string]string `json:"labels"` // an empty value takes one away
}

// A beginRequest starts the swarm, or starts it anew.
type beginRequest struct {
	Voters int    `json:"voters"` // how many robots decide
	After  uint32 `json:"after"`  // the generation to end; 0 starts the first
	Renew  bool   `json:"renew"`  // begin the next one with the voters of this one
}

// A reachRequest names where a member is.
type reachRequest struct {
	Address string `json:"address"` // a host, or host:port of its gossip
}

// A rollbackRequest sends a component of this robot back.
type rollbackRequest struct {
	Component string `json:"component"` // empty is the only one
	Reason    string `json:"reason"`    // for people
}
