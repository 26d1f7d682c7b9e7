package viewmodel

import (
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node"
)

// recordedStates maps the presences in older recordings to gossip states.
var recordedStates = map[string]gossip.State{"online": gossip.Alive, "possibly unreachable": gossip.Suspect, "unreachable": gossip.Dead, "shut down": gossip.Left}

// withAssessment returns a copy of f with an assessment of its health. The recordings of older builds
// lack one, so it reconstructs the input from the frame. The copy shares its unchanged parts with the
// previous result (before), which may be nil.
func withAssessment(f, before *Frame) *Frame {
	head := *f.Head
	s, nodes := recordedStatus(&head), make([]node.NodeView, len(f.Members))
	for i, m := range f.Members {
		nodes[i] = recordedNode(m)
	}
	a := node.Assess(s, nodes)
	head.setHealth(a)
	if before == nil {
		before = &Frame{}
	}
	out, were := &Frame{Time: f.Time, Head: shared(&head, before.Head)}, byName(before.Members)
	for i, recorded := range f.Members {
		m := *recorded
		m.setHealth(&a.Members[i])
		out.Members = append(out.Members, shared(&m, were[m.Name]))
	}
	return out
}

func recordedStatus(h *Head) *node.Status {
	s := &node.Status{
		Joined: h.SeenBy != "", Swarm: h.Swarm, Halted: h.Frozen, IntermittentPower: h.IntermittentPower, Order: &node.OrderView{},
		Quorum: node.Quorum{OK: h.QuorumOK, Leader: "unrecorded"},
	}
	for _, p := range h.Problems {
		s.Warnings = append(s.Warnings, p.Warning)
	}
	for _, r := range h.Releases {
		switch name := recordedRelease(r.Component, r.Version); {
		case name == nil:
		case r.State == activeRelease:
			s.Components = append(s.Components, node.SwarmComponent{Name: r.Component, Active: name})
		case r.State == blockedRelease:
			s.Quarantine = append(s.Quarantine, *name)
		}
	}
	for _, r := range h.Rollouts {
		if !r.Final {
			s.Beside = append(s.Beside, node.RolloutView{ID: r.ID, Component: r.Component, Release: node.ReleaseName{Version: r.To}, Status: r.Status, Text: r.Text})
		}
	}
	return s
}

func recordedNode(m *Member) node.NodeView {
	w := node.NodeView{ID: member.ID(m.Name), Role: member.Operator.String()} // a base station has a warning if it is offline
	if m.Robot {
		w.Role = member.Robot.String()
	}
	if state, ok := recordedStates[m.Presence]; ok {
		w.State = state.String()
	}
	for _, p := range m.Programs {
		r := node.ReportView{Component: p.Component, Running: recordedRelease(p.Component, p.Runs), Release: recordedRelease(p.Component, p.Release), Phase: p.Phase, Program: p.State}
		if p.Mark == Failed {
			r.Result = member.Failed.String()
		}
		w.Reports = append(w.Reports, r)
	}
	return w
}

// recordedRelease names a release. Recordings have no digests, so it derives one from the name.
func recordedRelease(component, version string) *node.ReleaseName {
	if version == "" {
		return nil
	}
	return &node.ReleaseName{Component: component, Version: version, Digest: manifest.Sum([]byte(component + "/" + version))}
}
