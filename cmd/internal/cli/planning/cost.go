package planning

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node/operator"
)

// formatDownload describes how much data the robots must download.
func formatDownload(x *operator.Cost) string {
	if x.Robots == 0 {
		return "none, the robots already have the release"
	}
	text := fmt.Sprintf("%s before compression (%s, up to %s each)", human.FormatBytes(x.Total), human.Count(x.Robots, "robot"), human.FormatBytes(x.Most))
	if x.Whole {
		text += "; assumes full images, because this node does not have the previous release"
	}
	return text
}

// suggestUSBDrive prints a warning if copying the file star to the robots is faster than the network.
func suggestUSBDrive(c *cli.Env, x *operator.Cost, star string) {
	byHand := time.Duration(x.StickSeconds) * time.Second
	if d, _ := x.Duration(); byHand < d {
		printWarning(c, fmt.Sprintf("a USB drive would be faster than the network: about %s to copy %s to %s", cli.FormatEstimate(byHand), star, human.Count(x.Robots, "robot")))
		c.Hint("to use a USB drive, run on each robot: starling release import %s", human.ShellQuote(star))
	}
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
	text := fmt.Sprintf("%s %s %s, at %s/s (measured earlier on %s)", qualifier, cli.FormatEstimate(d), how, human.FormatBytes(x.Rate), human.Count(x.Links, "link"))
	if x.Limit > 0 && x.Limit < x.Rate {
		text += fmt.Sprintf(", limited to %s/s per node", human.FormatBytes(x.Limit))
	}
	return text
}
