package cli

import "github.com/starling-swarm/starling/node"

// DescribeDeparture tells the operator whether the laptop may be switched off, and why.
func DescribeDeparture(d *node.Departure) string {
	if d.Safe {
		return "safe to switch off: " + d.Text
	}
	return "keep it on: " + d.Text
}
