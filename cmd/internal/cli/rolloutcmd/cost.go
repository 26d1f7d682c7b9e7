package rolloutcmd

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/operator"
)

// printCost prints the size and duration of the transfer, and suggests a USB stick if that would be
// faster.
func printCost(c *cli.Env, x *operator.Cost, star string) {
	if x.Robots == 0 {
		c.Print("nothing is to be sent: the robots have it")
		return
	}
	c.Print("to send: %s, before it is compressed and packed: %d robots lack up to %s each%s", human.FormatBytes(x.Total), x.Robots, human.FormatBytes(x.Most), wholeImageNote(x))
	c.Print("transfer time: %s", formatTransferTime(x))
	if d, _ := x.Duration(); time.Duration(x.StickSeconds)*time.Second < d {
		c.Print("%s a USB stick is faster: about %s for a person who goes to %d robots with %s", c.Color(cli.Yellow, "!"),
			human.FormatDuration(time.Duration(x.StickSeconds)*time.Second), x.Robots, star)
		c.Hint("on each robot: starling release import %s; then it copies from there what it would fetch", human.ShellQuote(star))
	}
}

func wholeImageNote(x *operator.Cost) string {
	if x.Whole {
		return " (what they run is not known here, so all of it counts)"
	}
	return ""
}

func formatTransferTime(x *operator.Cost) string {
	d, qualifier := x.Duration()
	if x.Links == 0 {
		text := "unknown, no link speed has been measured yet"
		if d > 0 {
			text += fmt.Sprintf("; %s %s for this size at the rate limit of %s/s", qualifier, cli.FormatEstimate(d), human.FormatBytes(x.Limit))
		}
		return text
	}
	how := "if all robots download at once"
	if x.Shared {
		how = "of airtime on one shared radio"
	}
	text := fmt.Sprintf("%s %s %s, at %s/s (measured earlier on %s)", qualifier, cli.FormatEstimate(d), how, human.FormatBytes(x.Rate), cli.Plural(x.Links, "link"))
	if x.Limit > 0 && x.Limit < x.Rate {
		text += fmt.Sprintf(", limited to %s/s per machine", human.FormatBytes(x.Limit))
	}
	return text
}
