package main

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// isRevoked reports whether a warning is that of a node that knows that it was revoked, or is taken for a stranger.
func isRevoked(w node.Warning) bool { return w.Code == "revoked" || w.Code == "turned_away" }

// explainOutsider adds to the failure of a command why everything fails for somebody who has been taken out.
func (c *cli) explainOutsider(ctx context.Context, err error) error {
	if err == nil || c.asked == nil {
		return err
	}
	p := problemOf(err)
	if !slices.Contains([]api.Code{api.NoQuorum, api.TimedOut, api.Refused, api.BadSignature}, p.Code) && !strings.Contains(p.Reason, "key does not count") {
		return err
	}
	if w := c.outsider(ctx); w != nil {
		return problem(p.Code, w.Next, "%s. It has failed with: %s", w.Text, p.Reason)
	}
	return err
}

// outsider says that the operator's key here or the agent counts no more, if the agent knows that or
// has reason to think so. It is nil on a robot, and if the agent does not answer at once.
func (c *cli) outsider(ctx context.Context) *node.Warning {
	h, err := c.home()
	if err != nil || missing(h.keyFile(operatorRole)) {
		return nil
	}
	cl, err := c.client()
	if err != nil {
		return nil
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, remindWithin)
	defer cancel()
	v := &operator.Operator{Client: cl}
	if v.Status, err = cl.Status(ctx); err != nil {
		return nil
	}
	for _, w := range v.Status.Warnings {
		if isRevoked(w) {
			return &w
		}
	}
	set, err := v.FetchTrust(ctx)
	if err != nil {
		return nil
	}
	p := peopleOf(set, nil)
	key, err := publicKey(h.keyFile(operatorRole))
	if err != nil || p.Holders[key] == "" || p.counts(key) || !missing(h.nextKeyFile(operatorRole)) {
		return nil
	}
	name := p.name(key)
	if _, is := p.find(p.Operator, name); is {
		return &node.Warning{Text: "the operator's key here is an old one of " + name + ", and has been replaced", Next: "use the laptop that has the new one, or a backup that was made since"}
	}
	return &node.Warning{Text: "the operator's key of " + name + " has been taken out of the swarm", Next: "to come back, ask an operator for: starling operator invite " + name}
}
