package alerting

import (
	"encoding/json"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/alert"
	"github.com/starling-swarm/starling/node/internal/statedir"
)

const (
	memoryFormat = 1
	// vitalBytes is up to which length the file may take from the node's reserve on a full disk.
	vitalBytes = 32 << 10
)

// memory is the file alerts. It is written before anybody is told, and again when a message has left.
type memory struct {
	Format   int             `json:"format"`
	Swarm    string          `json:"swarm"` // a machine may join another
	Told     []alert.Alert   `json:"told"`
	Letters  []letter        `json:"letters"`
	Goodbyes map[string]bool `json:"goodbyes"`
}

// recall reads the file; with an error, and for another swarm, it is empty.
func recall(path, swarm string) (memory, error) {
	m, found, err := statedir.Load[memory](path)
	if found && m.Format != memoryFormat {
		err = fmt.Errorf("%s has format %d, and this build reads %d", path, m.Format, memoryFormat)
	}
	if err != nil || m.Swarm != swarm {
		return memory{}, err
	}
	return m, nil
}

func (m *memory) save(path string) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if len(data) <= vitalBytes {
		return durable.WriteVital(path, data, 0o600)
	}
	return durable.WriteFile(path, data, 0o600)
}

// goodbyesOf are the members that are off and said so. Of one that this run has not heard, the run before may know.
func goodbyesOf(nodes []node.NodeView, before map[string]bool) map[string]bool {
	out := map[string]bool{}
	for i := range nodes {
		if w := &nodes[i]; !w.Revoked && (w.Goodbye || w.State == "unheard" && before[string(w.ID)]) {
			out[string(w.ID)] = true
		}
	}
	return out
}
