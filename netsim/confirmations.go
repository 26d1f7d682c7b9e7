package netsim

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/netsim/internal/confirmed"
	"github.com/starling-swarm/starling/netsim/internal/invariant"
	"github.com/starling-swarm/starling/node"
)

// This file records the operators' commands and their results in the model of package confirmed.

// request records a change that the command is about to make. A rollback also rests on the operator who has
// chosen the voters.
func (c *command) request(x confirmed.Change) *confirmed.Change {
	x.By, x.Signers = c.o.name, []envelope.Key{envelope.KeyOf(c.o.key)}
	if x.Kind == confirmed.Rollback {
		x.Signers = append(x.Signers, invariant.GenesisSigner(c.node.View()))
	}
	return c.o.w.checks.Changes().Request(x)
}

// confirm records that the command has succeeded.
func (c *command) confirm(changes ...*confirmed.Change) {
	for _, x := range changes {
		c.o.w.checks.Changes().Confirm(x)
	}
}

// requestKeyChange records the removals and withdrawals of an owner's change.
func (c *command) requestKeyChange(change trust.Change, stolen bool) (changes []*confirmed.Change) {
	before, after := c.keyring(), change.Keyring
	for _, key := range slices.Concat(before.Operator, before.Release) {
		if slices.Contains(after.Operator, key) || slices.Contains(after.Release, key) {
			continue
		}
		x := confirmed.Change{Kind: confirmed.KeyRemoval, Key: key, Subject: before.Holders[key], By: c.o.name}
		if stolen && slices.Contains(before.Release, key) {
			x.Kind = confirmed.Theft
		}
		changes = append(changes, c.o.w.checks.Changes().Request(x))
		c.o.w.checks.Changes().RemoveKey(key, stolen, c.o.name)
	}
	for _, l := range change.Withdraw {
		changes = append(changes, c.request(confirmed.Change{Kind: confirmed.Withdrawal, Release: l.Ref, Subject: l.Ref.Version}))
	}
	return changes
}

// expectAdmission records that an operator invites a robot.
func (w *World) expectAdmission(robot string, by *operator) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.invited[robot] = confirmed.Change{Kind: confirmed.Admission, Subject: robot, By: by.name, Signers: []envelope.Key{envelope.KeyOf(by.key)}}
}

// noteAdmission confirms the admission of an invited robot whose view v shows that it has joined.
func (w *World) noteAdmission(m *machine, v *node.View) {
	w.mu.Lock()
	x, invited := w.invited[m.name]
	joined := invited && v.Me() != nil
	if joined {
		delete(w.invited, m.name)
	}
	w.mu.Unlock()
	if joined {
		x.Key = v.Me().Key
		w.checks.Changes().Confirm(w.checks.Changes().Request(x))
	}
}
