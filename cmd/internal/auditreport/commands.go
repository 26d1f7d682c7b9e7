package auditreport

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/control"
)

// A remoteCommand is a verified remote restart, stop or start.
type remoteCommand struct {
	Line
	digest  manifest.Digest
	outcome control.Outcome
}

// remoteCommands lists the commands that the robot had received by shortly after the queried time. It
// merges all recorders, because a receipt reaches only those that are online.
func remoteCommands(all []*account, m *member.Member, at time.Time) (lines []Line) {
	var commands []*remoteCommand
	byDigest := map[manifest.Digest]*remoteCommand{}
	for _, h := range all {
		for _, e := range slices.Concat(h.before, h.after) {
			if e.Kind != audit.Receipt || e.Name != strconv.Itoa(int(m.Index)) || e.roster == nil || memberWith(e.roster, m.Key) == nil {
				continue
			}
			c, err := h.remoteCommand(e, m, at)
			if err != nil {
				h.fault("a receipt attributed to %s failed verification: %v", m.ID, err)
			} else if known := byDigest[c.digest]; known == nil && e.Time.Sub(at) <= afterwards {
				commands, byDigest[c.digest] = append(commands, c), c
			} else if known != nil && known.outcome == control.Pending {
				known.Text, known.outcome = c.Text, c.outcome
			}
		}
	}
	slices.SortStableFunc(commands, func(a, b *remoteCommand) int { return a.Time.Compare(b.Time) })
	for _, c := range commands {
		lines = append(lines, c.Line)
	}
	return lines
}

// remoteCommand verifies the robot's signature on a receipt, and the operator's on the command in it.
func (w *recorderLog) remoteCommand(e entry, m *member.Member, at time.Time) (*remoteCommand, error) {
	r, err := control.OpenReceipt(e.Data, w.swarm.name, m.Key)
	if err != nil {
		return nil, err
	}
	_, by, err := w.signedBy(e.sets, r.Command, envelope.Command, envelope.SwarmScope(w.swarm.name), planRole)
	if err != nil {
		return nil, err
	}
	c, sealed, err := control.OpenCommand(r.Command, w.swarm.name, envelope.Only(by[0].Key))
	if err != nil {
		return nil, err
	}
	if c.Robot != m.Key {
		return nil, fmt.Errorf("the command is for key %s", c.Robot.Short())
	}
	text := r.Text
	if r.Outcome == control.Refused {
		text = legacy.CommandRefusedReason(text) // the line already has the rest
	}
	result := string(r.Outcome) + ": " + text
	if r.Outcome == control.Pending {
		result = "no result was recorded"
	}
	return &remoteCommand{digest: sealed.Digest(), outcome: r.Outcome, Line: Line{
		Time:     e.Time,
		Text:     fmt.Sprintf("%s requests a %s of %s; %s", names(by), c.Action, c.Component, result),
		Evidence: fmt.Sprintf("signed command %s, created at %s; receipt signed by %s", sealed.Digest().Short(), stamp(time.Unix(c.Created, 0), at), m.ID),
	}}, nil
}
