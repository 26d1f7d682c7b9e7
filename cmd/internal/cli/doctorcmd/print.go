package doctorcmd

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/doctor"
	"github.com/starling-swarm/starling/node"
)

// printPaths prints the measurements as a table with one row for each member.
func printPaths(c *cli.Env, checkup *node.Checkup) {
	rows := [][]string{{"MEMBER", "ROLE", "ADDRESS", "OUTBOUND", "INBOUND", "ROUND TRIP", "LOSS"}}
	for _, p := range checkup.Paths {
		role, roundTrip, loss := p.Peer.Role, "-", "-"
		if p.Peer.Voter {
			role = "voter"
		}
		if micros := p.Link.RoundTripMicros; micros > 0 && !doctor.Unreachable(p) {
			roundTrip = fmt.Sprintf("%.1f ms", max(0.1, float64(micros)/1000))
		}
		if share := doctor.Loss(p); share != nil && !doctor.Unreachable(p) {
			loss = fmt.Sprintf("%.0f%%", *share*100)
		}
		relayed := (checkup.Self.Relayed || p.Peer.Relayed) && p.Request == node.CheckupOK
		rows = append(rows, []string{
			string(p.Peer.ID), role, cli.OrDash(p.Peer.Host), formatPorts(p.Peer, p.Outbound, relayed), formatPorts(checkup.Self, p.Inbound, relayed), roundTrip, loss,
		})
	}
	c.Table(rows)
	if left := checkup.Others - len(checkup.Paths); left > 0 && len(checkup.Paths) > 1 {
		c.Print("not checked: %s; to check one, run: starling doctor ROBOT", human.Count(left, "other member"))
	}
	c.Print("")
}

// formatPorts summarizes the probes of the member to. relayed means that relays connect the two members.
func formatPorts(to node.CheckupMember, ports node.CheckupPorts, relayed bool) string {
	var failed []string
	for _, p := range doctor.PortsOf(to, ports) {
		if p.Result.Failed() {
			failed = append(failed, fmt.Sprintf("%d/%s", p.Number, p.Protocol))
		}
	}
	switch {
	case ports.Control == "":
		return "not checked"
	case doctor.Closed(ports) && relayed:
		return "relayed"
	case doctor.Closed(ports):
		return "unreachable"
	case len(failed) > 0:
		return "blocked: " + strings.Join(failed, " ")
	}
	return "ok"
}

var colors = map[doctor.Severity]string{doctor.OK: cli.Green, doctor.Warning: cli.Yellow, doctor.Error: cli.Red}

// printFindings prints one line for each finding, followed by its hint, and a summary.
func printFindings(c *cli.Env, r *Result) {
	const severityWidth, checkWidth = 8, 7
	for _, f := range r.Findings {
		var severity any = fmt.Sprintf("%-*s", severityWidth, f.Severity)
		if color, ok := colors[f.Severity]; ok {
			severity = c.Color(color, severity.(string))
		}
		c.Print("%s %-*s %s", severity, checkWidth, f.Check, f.Text)
		if f.Hint != "" && !c.Quiet {
			c.Print("%*s hint: %s", severityWidth+checkWidth+1, "", f.Hint)
		}
	}
	if r.Errors+r.Warnings == 0 {
		c.Print("\nNo problems found.")
	} else {
		c.Print("\n%s, %s", human.Count(r.Errors, "error"), human.Count(r.Warnings, "warning"))
	}
}
