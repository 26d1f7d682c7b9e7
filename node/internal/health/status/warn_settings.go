package status

import (
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
)

// applyHint returns the next step for a warning that a new version of the settings ends.
func (c *localCheck) applyHint(hint string) string {
	if !c.OperatorNode {
		hint = "on the operator's laptop, " + hint
	}
	for _, r := range c.status.Open() {
		if r = r.OfSettings(); r != nil && r.StatusValue() != order.RollingOff {
			return fmt.Sprintf("wait for rollout %d (%s); if this warning remains, %s", r.ID, fleetconfig.DescribeVersion(r.Release.String()), hint)
		}
	}
	return hint
}

// staleSecrets returns the secrets for which the function returns robots, and the names of both.
func (c *localCheck) staleSecrets(robotsOf func(*fleetconfig.StaleSecret) []string) (entries []*fleetconfig.Entry, names, robots []string) {
	for i := 0; c.Config != nil && i < len(c.Config.Stale); i++ {
		s := &c.Config.Stale[i]
		if len(robotsOf(s)) > 0 {
			entries, names, robots = append(entries, s.Entry), append(names, fmt.Sprintf("%s (%s)", s.Entry.Name, s.Entry.Scope)), append(robots, robotsOf(s)...)
		}
	}
	slices.Sort(robots)
	return entries, names, slices.Compact(robots)
}

func missingRobots(s *fleetconfig.StaleSecret) []string { return s.Missing }

func warnExposedSecrets(c *localCheck) {
	entries, names, robots := c.staleSecrets(func(s *fleetconfig.StaleSecret) []string { return s.Exposed })
	if len(entries) > 0 {
		c.warn(true, "secrets_exposed", c.applyHint("change each secret at the service that accepts it, then run: "+rotateCommand(c, entries[0])+" && starling config apply"),
			"rotate the secrets that a revoked or replaced computer (%s) can still decrypt: %s", robotList(robots), robotList(names)).about(robots...)
	}
}

// rotateCommand returns the command that replaces a secret, or removes the values of a robot that is gone.
func rotateCommand(c *localCheck, e *fleetconfig.Entry) string {
	command := "starling secret set " + e.Name
	switch {
	case e.Robot != "" && c.View.Roster.ByID(member.ID(e.Robot)) == nil:
		return "starling config unset --all --only " + e.Robot
	case e.Robot != "":
		command += " --only " + e.Robot
	case len(e.Labels) > 0:
		command += " --only " + human.ShellQuote(human.FormatLabels(e.Labels))
	}
	if e.Component != "" {
		command += " --component " + e.Component
	}
	return command
}

func warnUnsealedSecrets(c *localCheck) {
	if _, names, robots := c.staleSecrets(missingRobots); len(names) > 0 {
		c.warn(true, "secrets_unsealed", c.applyHint("seal them: starling config apply"),
			"these secrets are not sealed for %s, so the programs there lack them: %s", robotList(robots), robotList(names)).about(robots...)
	}
}

func warnOutdatedSettings(c *localCheck) {
	if c.Config == nil {
		return
	}
	_, _, named := c.staleSecrets(missingRobots) // that warning has the same remedy
	robots := slices.DeleteFunc(slices.Clone(c.Config.Outdated), func(name string) bool { return slices.Contains(named, name) })
	c.warn(len(robots) > 0, "settings_outdated", c.applyHint("run: starling config apply"),
		"the settings on %s are those for an earlier name or earlier labels", robotList(robots)).about(robots...)
}

func warnRejoined(c *localCheck) {
	for i := 0; c.Config != nil && i < len(c.Config.Namesakes); i++ {
		n := c.Config.Namesakes[i]
		g, seen := c.Members[n.Earlier.Index]
		next := fmt.Sprintf("if it was reflashed, run: starling node revoke %s && starling node replace %s, and join with that invite and --rejoin; "+
			"otherwise give it a setting of its own: starling config set NAME=VALUE --only %[1]s", n.Later, n.Earlier.ID)
		c.warn(!seen || g.State > gossip.Suspect, "settings_left_behind", next,
			"%s seems to be %s with a new identity, to which the settings of %[2]s are not assigned", n.Later, n.Earlier.ID).about(string(n.Later))
	}
}

func warnUnreadSettings(c *localCheck) {
	if r := c.Config; r != nil && r.Err != nil {
		c.warn(true, "settings_unchecked", "switch on a robot or the laptop that applied the settings; this node retries every minute",
			"cannot check whether the secrets in %s match the current robots: %v", fleetconfig.DescribeVersion(r.Version), r.Err)
	}
}
