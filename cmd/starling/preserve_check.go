package main

import (
	"errors"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/preserved"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/evidence"
)

// preservedView is a file of starling preserve in which everything is as it was signed.
type preservedView struct {
	Schema string `json:"schema"`
	File   string `json:"file"`
	preserved.Checked
}

func (c *cli) checkPreserved(file, root string) error {
	pin, err := c.pin(root)
	if err != nil {
		return err
	}
	checked, err := preserved.Check(file)
	switch {
	case errors.Is(err, preserved.ErrNotPreserved):
		return problem(api.Usage, "look for the right file, or another copy", "%s is %v", file, err)
	case errors.Is(err, evidence.ErrDamaged):
		return problem(api.BadSignature, "do not rely on it; look for another copy", "%s is %v", file, err)
	case err != nil:
		return err
	case pin != nil && *pin != checked.Root:
		return problem(api.BadSignature, "if it is of another swarm that you know, name that one's root with --root", "%s is signed under trust root %s, not under %s", file, checked.Root, pin)
	}
	trusted := "nothing was changed; the keys are members' under trust root " + checked.Root.String()
	if pin == nil {
		trusted += ", which you must know to be the swarm's"
	}
	c.tellPreserved(file, checked, trusted)
	return nil
}

// tellPreserved says what a file holds, and what it lacks.
func (c *cli) tellPreserved(file string, p *preserved.Checked, trusted string) {
	if c.json {
		c.printJSON(preservedView{"starling.preserved/v1", file, *p})
		return
	}
	c.say("%s holds %s of swarm %s as of %s: %d files, %s", file, p.Node, p.Swarm, p.Time.Local().Format("2006-01-02 15:04:05 MST"), p.Files, human.FormatBytes(p.Bytes))
	switch {
	case !p.SignedByNode:
		c.say("signed by %s, and NOT by %s", p.CollectedBy, p.Node)
	case p.CollectedBy == p.Node:
		c.say("signed by %s", p.Node)
	default:
		c.say("signed by %s and by %s", p.Node, p.CollectedBy)
	}
	c.say("sha256 %x", p.Digest[:])
	if trusted != "" {
		c.say("%s", trusted)
	}
	for _, m := range p.Missing {
		c.say("%s missing: %s", c.paint(yellow, "!"), m)
	}
}
