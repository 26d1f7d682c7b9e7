package node

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// Audit returns a page of what a member has recorded. An operator's node may ask any member, others only
// themselves. Nothing in it is verified.
func (n *Node) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	return n.records.Audit(ctx, q)
}

// ExplainMetrics says in sentences what the newest comparison of the last rollout has found, and how
// much that shows; nothing if its plan watches no metrics. It asks a deciding robot, and says so if
// none answers.
func (n *Node) ExplainMetrics(ctx context.Context) []string { return n.rollouts.ExplainMetrics(ctx) }

// Course is the way of a rollout through its stages. A voter has it without the network; others ask one.
// Voters keep the newest rollout, over or not, and those that are unfinished. Errors wrap ErrNotReady,
// ErrNoRollout, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Course(ctx context.Context, id uint64) (*Course, error) {
	return n.rollouts.Course(ctx, id)
}

// Facts asks all robots that are there. Who does not answer within a few seconds, runs a build that does not
// know the question, or has no facts, is left out.
func (n *Node) Facts(ctx context.Context) (*Facts, error) { return n.inspector.Facts(ctx) }

// Links returns the measurements of a member's links. It requests them from the member; if that
// fails, the result has only this machine's measurement, and the reason in Unavailable.
// Errors wrap ErrNoMember.
func (n *Node) Links(ctx context.Context, id member.ID) (*Links, error) {
	return n.inspector.Links(ctx, id)
}

// Logs returns a page of what programs and daemon have printed: here, also before the node has joined, or
// on an operator's node at any member. The daemon's lines are there if Config.Log is daemon.Logger's.
func (n *Node) Logs(ctx context.Context, q *LogsRequest) (*Logs, error) {
	return n.records.Logs(ctx, q)
}

// Metrics asks a member how it fares; the empty id is this machine, which answers at any time after New.
// Without day the answer has a few hundred bytes. Errors wrap ErrNotReady, ErrNoMember, ErrNoMetrics or
// ErrMetricsUnheard.
func (n *Node) Metrics(ctx context.Context, id member.ID, day bool) (*MetricsView, error) {
	return n.metrics.View(ctx, id, day)
}

// Own asks a member for what only it knows. The empty id is this machine, which answers at any time after
// New, without the network, and changes nothing by it. Why a probe fails may hold secrets, as logs do: other
// members tell it to an operator's node alone. The disk is told by a machine that measures itself (Measure.Root).
// Errors wrap ErrNotReady, ErrNoMember, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Own(ctx context.Context, id member.ID) (*OwnView, error) {
	return n.inspector.Own(ctx, id)
}

// Evidence returns a piece of what a machine knows of itself, signed by it: documents, history, metrics and
// whole logs, as they were at the first request. An operator's node may ask any member, others only themselves.
func (n *Node) Evidence(ctx context.Context, q *EvidenceRequest) (*EvidencePiece, error) {
	return n.records.Evidence(ctx, q)
}

// Record keeps values of this machine's metrics, by name, as measured now: rollouts compare them, and
// people look at them. It may be called at any time after New. Those that are good are kept; the
// error, which wraps ErrRequest, names the others.
func (n *Node) Record(values map[string]float64) error { return n.metrics.Record(values) }

// Room asks all robots that are there, and for which a release has a variant, whether they have room
// for it. It need not be signed yet. Who does not answer within a few seconds, or runs a build
// that does not know the question, is left out.
func (n *Node) Room(ctx context.Context, rel *manifest.Release) (*Room, error) {
	return n.inspector.Room(ctx, rel)
}
