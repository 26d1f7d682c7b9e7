package notifier

import (
	"encoding/json"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/internal/health/alertstate"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
)

const (
	stateFormat = 1
	// vitalBytes is the largest file size that may use the node's reserved space on a full disk.
	vitalBytes = 32 << 10
)

// savedState is the content of the file "alerts". It is written before any notification is sent,
// and again after each delivery.
type savedState struct {
	Format   int                `json:"format"`
	Swarm    string             `json:"swarm"` // detects that the machine has joined another swarm
	Notified []alertstate.Alert `json:"told"`
	Queue    []queuedMessage    `json:"letters"`
	Goodbyes map[string]bool    `json:"goodbyes"`
}

// loadState reads the saved alert state from path. It returns an empty state after an error, or if
// the file belongs to another swarm.
func loadState(path, swarm string) (savedState, error) {
	m, found, err := statedir.Load[savedState](path)
	if found && m.Format != stateFormat {
		err = fmt.Errorf("%s has format %d, but this version of Starling supports only format %d", path, m.Format, stateFormat)
	}
	if err != nil || m.Swarm != swarm {
		return savedState{}, err
	}
	return m, nil
}

func (m *savedState) save(path string) error {
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if len(data) <= vitalBytes {
		return durable.WriteVital(path, data, 0o600)
	}
	return durable.WriteFile(path, data, 0o600)
}

// cleanShutdowns returns the offline members that announced their shutdown. The parameter before is
// the result of the previous call. A member that has not been seen since this process started keeps
// its value from that result.
func cleanShutdowns(nodes []node.NodeView, before map[string]bool) map[string]bool {
	out := map[string]bool{}
	for i := range nodes {
		if w := &nodes[i]; !w.Revoked && (w.Goodbye || w.State == "unheard" && before[string(w.ID)]) {
			out[string(w.ID)] = true
		}
	}
	return out
}
