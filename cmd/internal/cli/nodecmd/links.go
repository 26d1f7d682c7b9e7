package nodecmd

import (
	"fmt"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/node"
)

// notMeasured is the table cell for a value that has not been measured.
const notMeasured = "unknown"

// printLinks prints the measurements of a member's links as a table.
func printLinks(c *cli.Env, links *node.Links) {
	if len(links.Links) == 0 {
		c.Print("%s has not measured any link yet", links.Node)
		return
	}
	rows := [][]string{{"MEASURED BY", "PEER", "ROUND TRIP", "LOSS", "UPLOAD", "DOWNLOAD"}}
	for _, l := range links.Links {
		loss := notMeasured
		if l.Loss != nil {
			loss = fmt.Sprintf("%.1f%%", *l.Loss*100)
		}
		rows = append(rows, []string{string(l.MeasuredBy), string(l.Peer), formatRoundTrip(l.RoundTripMicros), loss, formatThroughput(l.Up), formatThroughput(l.Down)})
	}
	c.Table(rows)
	if links.Omitted > 0 {
		c.Print("not shown: %s with less traffic", human.Count(links.Omitted, "peer"))
	}
	if links.Unavailable != "" {
		c.Print("no measurements by %s: %s", links.Node, links.Unavailable)
	}
}

func formatRoundTrip(micros int64) string {
	switch {
	case micros == 0:
		return notMeasured
	case micros < 100:
		return "<0.1 ms"
	case micros < 10_000:
		return fmt.Sprintf("%.1f ms", float64(micros)/1000)
	}
	return fmt.Sprintf("%.0f ms", float64(micros)/1000)
}

func formatThroughput(bytesPerSec int64) string {
	if bytesPerSec == 0 {
		return notMeasured
	}
	return human.FormatBytes(bytesPerSec) + "/s"
}
