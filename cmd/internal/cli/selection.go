package cli

import (
	"cmp"
	"context"
	"errors"
	"os"

	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// selectSwarm sets c.Swarm from the environment or the default, unless a flag or $STARLING_HOME selects the swarm.
func selectSwarm(c *Env) error {
	if h := c.GivenHome(); h != "" && c.Swarm != "" && h.Swarm() == c.Swarm { // a command from another laptop names its swarm
		c.Swarm = ""
		return nil
	}
	if c.Swarm != "" && c.Dir != "" {
		return errors.New("--swarm cannot be used with --dir: both select the swarm")
	}
	if c.Swarm == "" && c.GivenHome() == "" {
		c.Swarm = preferredSwarm()
	}
	return nil
}

// preferredSwarm returns the name in $STARLING_SWARM, or else that of the default swarm. It ignores
// the variable in a robot's program, and both for a user who operates no swarm.
func preferredSwarm() string {
	if all, _ := swarmdir.List(); len(all) == 0 { // Home reports an unreadable directory
		return ""
	}
	if name := os.Getenv(swarmdir.SwarmVariable); name != "" && os.Getenv("STARLING_ROBOT") == "" {
		return name
	}
	return swarmdir.Default()
}

// SelectsWithoutFlag reports whether a command without --swarm and --dir would select h.
func SelectsWithoutFlag(c *Env, h swarmdir.Dir) bool {
	bare := &Env{Machine: c.Machine}
	if bare.GivenHome() == "" {
		bare.Swarm = preferredSwarm()
	}
	selected, err := bare.Home()
	return err == nil && selected.Same(h)
}

// swarmSuffix returns " (swarm NAME)" for a question, or "" if the swarm is unknown.
func swarmSuffix(c *Env) string {
	_, id, _ := c.OwnNode() // there may be no swarm directory
	name := cmp.Or(c.Swarm, swarmdir.ShortName(id))
	if c.Addr != "" && c.client != nil { // that node may belong to another swarm
		ctx, cancel := context.WithTimeout(context.Background(), warningsTimeout)
		defer cancel()
		s, err := c.client.Status(ctx)
		if err != nil {
			return ""
		}
		name = swarmdir.ShortName(s.Swarm)
	}
	if name == "" {
		return ""
	}
	return " (swarm " + name + ")"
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
	other.client, other.caughtUp, other.keys, other.offered = nil, nil, nil, false
	return &other, nil
}
