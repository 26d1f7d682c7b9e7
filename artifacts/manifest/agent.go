package manifest

// Starling updates itself through releases of AgentComponent. Their variants use AgentDriver and
// list it as a requirement. Their images contain AgentProgram.
const (
	AgentComponent = "agent"
	AgentDriver    = "starlingd"
	AgentProgram   = "starlingd"
)
