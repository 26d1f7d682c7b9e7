package manifest

// Starling updates itself by releases of AgentComponent. Their variants have AgentDriver and require it by
// name; their images hold AgentProgram.
const (
	AgentComponent = "agent"
	AgentDriver    = "starlingd"
	AgentProgram   = "starlingd"
)
