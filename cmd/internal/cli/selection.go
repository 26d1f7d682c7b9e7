package cli

import (
	"errors"
	"os"

	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// SwarmVariable selects a swarm by name. It has two older uses: it sets the key "swarm" of a robot's
// configuration, and a robot passes it to its programs.
const SwarmVariable = "STARLING_SWARM"

// selectSwarm sets c.Swarm from the environment, unless a flag or $STARLING_HOME selects the swarm.
func selectSwarm(c *Env) error {
	if c.Swarm != "" && c.Dir != "" {
		return errors.New("--swarm cannot be used with --dir: both select the swarm")
	}
	if c.Swarm == "" && c.GivenHome() == "" {
		c.Swarm = preferredSwarm()
	}
	return nil
}

// preferredSwarm returns the name in SwarmVariable. It ignores the variable in a robot's program, and
// for a user who operates no swarm.
func preferredSwarm() string {
	if name := os.Getenv(SwarmVariable); name != "" && os.Getenv("STARLING_ROBOT") == "" {
		if all, _ := swarmdir.List(); len(all) > 0 { // Home reports an unreadable directory
			return name
		}
	}
	return ""
}

// OpenSwarm returns an environment for another swarm of this laptop, given its name or ID. It shares
// the streams, flags and time limit of c. Its Home, Client, Connect and Keys refer to the named swarm.
// The caller closes it with Disconnect.
func OpenSwarm(c *Env, name string) (*Env, error) {
	s, err := swarmdir.Find(name)
	if err != nil {
		return nil, err
	}
	other := *c
	other.Swarm, other.Dir, other.Addr = s.Name, "", ""
	other.client, other.caughtUp, other.keys = nil, nil, nil
	return &other, nil
}
