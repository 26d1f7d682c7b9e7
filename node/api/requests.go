package api

// A levelRequest requests the next feature level.
type levelRequest struct {
	Level uint `json:"level"`
}

// An importRequest names a .star file.
type importRequest struct {
	Path string `json:"path"` // path on the node's file system
}

// A powerRequest declares whether the robots' power is cut routinely.
type powerRequest struct {
	Intermittent bool `json:"intermittent"`
}

// A labelsRequest changes labels of a member.
type labelsRequest struct {
	Labels map[string]string `json:"labels"` // an empty value removes the label
}

// A beginRequest bootstraps or re-bootstraps the swarm.
type beginRequest struct {
	Voters int    `json:"voters"` // number of voters
	After  uint32 `json:"after"`  // the generation to end; 0 starts the first generation
	Renew  bool   `json:"renew"`  // start the next generation with the current voters
}

// A reachRequest holds the address of a member.
type reachRequest struct {
	Address string `json:"address"` // a host, or the host:port of its gossip listener
}

// A rollbackRequest rolls back a component of this robot.
type rollbackRequest struct {
	Component string `json:"component"` // may be empty if the robot has only one component
	Reason    string `json:"reason"`    // free text for display
}
