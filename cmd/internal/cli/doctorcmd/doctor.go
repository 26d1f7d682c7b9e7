// Package doctorcmd implements "starling doctor", which checks the network and the machine, and prints
// a remedy for each problem.
package doctorcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/cli/enroll"
	"github.com/starling-swarm/starling/cmd/internal/doctor"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/daemon"
)

// Schema is the schema of a Result.
const Schema = "starling.doctor/v1"

// A Result is the JSON output of the command.
type Result struct {
	Schema   string           `json:"schema"`
	Errors   int              `json:"errors"`
	Warnings int              `json:"warnings"`
	Findings []doctor.Finding `json:"findings"`
	Checkup  *node.Checkup    `json:"checkup"`
}

// NewDoctor returns "starling doctor".
func NewDoctor(c *cli.Env) *cobra.Command {
	var invite string
	cmd := &cobra.Command{
		Use:   "doctor [ROBOT]",
		Short: "Check the network, clock, disk and container engine",
		Long: `Check this machine and its connections, and print a remedy for each problem.

The command tests each port in both directions, the path MTU, the link quality and
the clocks, against up to 12 members: relays, voters, base stations and others. It
also checks this machine's disk and container engine. It changes nothing.

With ROBOT, it checks the path to that member. On the operator's laptop, it also
checks that member's clock, disk and container engine.

If the node is not running or has not joined, the command checks this machine and
the addresses in its invite.

The exit code is 0 if there are no errors, even with warnings. It is 1 if there
are errors, and 7 if the node is not running or has not joined.`,
		Example: `  starling doctor
  starling doctor r07
  starling doctor --invite invite.json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			m := &doctor.Measurements{Now: time.Now(), Trial: invite != ""}
			if c.Addr == "" { // otherwise the node may run on another machine
				m.OS = runtime.GOOS
			}
			var id member.ID
			var err error
			switch {
			case len(args) > 0 && m.Trial:
				return problem.Usage("specify either a ROBOT or --invite")
			case len(args) > 0:
				id = member.ID(args[0])
			case m.Trial:
				if m.Invite, _, err = enroll.ReadInvite(c, []string{invite}); err != nil {
					return err
				}
			}
			if err := measure(cmd.Context(), c, m, id); err != nil {
				return err
			}
			return report(c, m)
		},
	}
	cmd.Flags().StringVar(&invite, "invite", "", "before joining, test the addresses in this invite `file` instead of the swarm's members")
	return cmd
}

// measure fills in m from the node, or without the node if that is not available.
func measure(ctx context.Context, c *cli.Env, m *doctor.Measurements, id member.ID) error {
	if m.Trial {
		return measureOffline(ctx, c, m)
	}
	cl, err := c.Client()
	if err == nil {
		m.Status, err = cl.Status(ctx)
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, fs.ErrPermission): // this user could not check the node's disk or engine either
		return err
	case err != nil:
		m.Stopped = problem.Display(c.ExplainUnreachable(problem.Of(err)))
	}
	if !m.Joined() {
		return measureOffline(ctx, c, m)
	}
	m.Named = id != "" && id != m.Status.Self.ID
	m.Checkup, err = cl.Checkup(ctx, id)
	if errors.Is(err, node.ErrNotSpoken) {
		return problem.New(api.Refused, "update Starling and restart the agent", "the agent runs an older Starling version that does not support this command")
	}
	return err
}

// measureOffline checks this machine, and the invite that the user or the configuration names.
func measureOffline(ctx context.Context, c *cli.Env, m *doctor.Measurements) error {
	cfg, _, err := c.OwnNode() // m.Stopped or the status explains a missing swarm or membership
	if errors.Is(err, config.ErrConfig) {
		c.Warn("%v", err)
	}
	if cfg == nil {
		cfg = &config.Config{Dir: "."}
	} else if !m.Trial {
		if m.Invite, err = daemon.Invite(cfg); err != nil {
			c.Warn("cannot read the invite: %v", err)
			m.Invite = nil
		}
	}
	if m.Checkup, err = daemon.Checkup(ctx, cfg, m.Invite); err != nil {
		return err
	}
	return ctx.Err()
}

// report prints the findings, and returns the outcome that sets the exit code.
func report(c *cli.Env, m *doctor.Measurements) error {
	all := doctor.Diagnose(m)
	r := &Result{Schema: Schema, Errors: doctor.Count(all, doctor.Error), Warnings: doctor.Count(all, doctor.Warning), Findings: all, Checkup: m.Checkup}
	err := c.Result(r, func() {
		if m.Joined() && len(m.Checkup.Paths) > 0 {
			printPaths(c, m.Checkup)
		}
		printFindings(c, r)
	})
	switch {
	case !m.Joined() && !m.Trial:
		return problem.Outcome{Code: api.Unreachable}
	case r.Errors > 0:
		return problem.Outcome{Code: api.Failed}
	}
	return err
}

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
