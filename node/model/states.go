package model

import (
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/consensus/terms"
	"github.com/starling-swarm/starling/gossip"
	"github.com/starling-swarm/starling/gossip/member"
)

// The API has states as strings. These methods return them as typed constants. An unknown string
// yields a value that equals no constant.

// RoleValue returns Role as a constant.
func (w *NodeView) RoleValue() member.Role { return terms.Parse[member.Role](w.Role) }

// RoleValue returns Role as a constant.
func (s *Self) RoleValue() member.Role { return terms.Parse[member.Role](s.Role) }

// StateValue returns State as a constant. [Unheard] equals no constant.
func (w *NodeView) StateValue() gossip.State { return terms.Parse[gossip.State](w.State) }

// PhaseValue returns Phase as a constant.
func (r *ReportView) PhaseValue() member.Phase { return terms.Parse[member.Phase](r.Phase) }

// ResultValue returns Result as a constant.
func (r *ReportView) ResultValue() member.Result { return terms.Parse[member.Result](r.Result) }

// PhaseValue returns Phase as a constant.
func (c *ComponentView) PhaseValue() member.Phase { return terms.Parse[member.Phase](c.Phase) }

// ResultValue returns Result as a constant.
func (c *ComponentView) ResultValue() member.Result { return terms.Parse[member.Result](c.Result) }

// PhaseValue returns Phase as a constant.
func (e *Event) PhaseValue() member.Phase { return terms.Parse[member.Phase](e.Phase) }

// StatusValue returns Status as a constant.
func (r *RolloutView) StatusValue() order.Status { return terms.Parse[order.Status](r.Status) }

// StageValue returns Stage as a constant.
func (r *RolloutView) StageValue() order.Stage { return terms.Parse[order.Stage](r.Stage) }
