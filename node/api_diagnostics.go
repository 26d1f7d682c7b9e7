package node

import (
	"context"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/internal/inspect/diagnostics"
	"github.com/starling-swarm/starling/node/internal/receipts"
)

// Audit returns one page of a member's audit records. An operator's node may query any member;
// other nodes may query only themselves. The records are not verified.
func (n *Node) Audit(ctx context.Context, q *audit.Request) (*audit.Page, error) {
	return n.records.Audit(ctx, q)
}

// ExplainMetrics returns sentences that describe the latest metric comparison of the last rollout:
// its result and its statistical significance. It returns nothing if the rollout's plan compares no
// metrics. It requests the comparison from a voter; if no voter responds, the returned sentences
// report that instead.
func (n *Node) ExplainMetrics(ctx context.Context) []string { return n.rollouts.ExplainMetrics(ctx) }

// Course returns the progress of a rollout through its stages. A voter uses its local state; other
// nodes query a voter. Voters keep the newest rollout, even after it has ended, and all unfinished
// rollouts. Errors wrap ErrNotReady, ErrNoRollout, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Course(ctx context.Context, id uint64) (*Course, error) {
	return n.rollouts.Course(ctx, id)
}

// Facts collects the hardware and system facts of all reachable robots. A robot is omitted if it
// does not respond within a few seconds, does not support the request, or has no facts.
func (n *Node) Facts(ctx context.Context) (*Facts, error) { return n.inspector.Facts(ctx) }

// Packages returns the service that queries the system packages of robots.
func (n *Node) Packages() *Packages { return &Packages{n.packages} }

// Packages queries the system packages of robots.
type Packages struct{ service *diagnostics.Packages }

// Query requests the packages of online robots. It omits robots that do not respond within a few seconds or do
// not support the request, but a reference must respond. Robots respond only to an operator's node.
func (p *Packages) Query(ctx context.Context, q *PackagesRequest) (*PackagesResponse, error) {
	return p.service.Query(ctx, q)
}

// Of requests the comparisons from a member. Errors wrap ErrNoMember, ErrNotSpoken or ErrNoAnswer.
func (p *Packages) Of(ctx context.Context, id member.ID) (*MemberPackages, error) {
	return p.service.Of(ctx, id)
}

// Links requests the measurements of a member's network links from that member. If the request
// fails, the result holds only this machine's measurement of its own link to the member, and the
// field Unavailable holds the reason. Errors wrap ErrNoMember.
func (n *Node) Links(ctx context.Context, id member.ID) (*Links, error) {
	return n.inspector.Links(ctx, id)
}

// Logs returns one page of the output of the programs and the daemon. Every node can read its own
// logs, even before it has joined. An operator's node can also read the logs of any member. The
// daemon's lines are included only if Config.Log comes from daemon.Logger.
func (n *Node) Logs(ctx context.Context, q *LogsRequest) (*Logs, error) {
	return n.records.Logs(ctx, q)
}

// Metrics returns the metrics of a member. An empty id selects this machine; that query works at
// any time after New. If day is true, the result includes the last day's values. If day is false,
// the response is only a few hundred bytes long. Errors wrap ErrNotReady, ErrNoMember, ErrNoMetrics
// or ErrMetricsUnheard.
func (n *Node) Metrics(ctx context.Context, id member.ID, day bool) (*MetricsView, error) {
	return n.metrics.View(ctx, id, day)
}

// Own returns the details that only a member itself knows and that are not part of its health
// reports, such as its links and probe results. An empty id selects this machine. That query works
// at any time after New, needs no network and has no side effects.
//
// Probe errors may contain secrets, as logs do, so other members send them only to an operator's
// node. Disk usage is included only if the member sets Measure.Root. Errors wrap ErrNotReady,
// ErrNoMember, ErrNotSpoken or ErrNoAnswer.
func (n *Node) Own(ctx context.Context, id member.ID) (*OwnView, error) {
	return n.inspector.Own(ctx, id)
}

// Evidence returns one piece of a member's signed diagnostic bundle. The bundle contains the
// member's documents, history, metrics and complete logs at the time of the first request. An
// operator's node may query any member; other nodes may query only themselves.
func (n *Node) Evidence(ctx context.Context, q *EvidenceRequest) (*EvidencePiece, error) {
	return n.records.Evidence(ctx, q)
}

// Record stores the current values of this machine's metrics, by name, for display and for
// comparison in rollouts. It may be called at any time after New. Valid values are stored even if
// others are invalid; the error then wraps ErrRequest and names the invalid metrics.
func (n *Node) Record(values map[string]float64) error { return n.metrics.Record(values) }

// Room checks whether the robots have enough disk space for a release, which need not be signed
// yet. It queries all reachable robots for which the release has a variant. A robot is omitted if
// it does not respond within a few seconds or does not support the request.
func (n *Node) Room(ctx context.Context, rel *manifest.Release) (*Room, error) {
	return n.inspector.Room(ctx, rel)
}

// Checkup measures this machine's clock, disk and container engine, and the ports, MTU, link and clock
// offset between this node and a member. An empty id selects a sample of members. It takes up to a few
// dial timeouts. Errors wrap ErrNotReady or ErrNoMember.
func (n *Node) Checkup(ctx context.Context, id member.ID) (*Checkup, error) {
	return n.checker.Check(ctx, id)
}

// Delivery checks whether any online member can download images from this node. Errors wrap
// ErrNotReady.
func (n *Node) Delivery(ctx context.Context) (*Delivery, error) { return n.checker.Delivery(ctx) }

// AlertReceipts returns the node's access to the lists of alerts that other members have delivered.
// Package daemon uses it to avoid duplicate alerts; other programs do not need it.
func (n *Node) AlertReceipts() receipts.Peers { return n.receipts }
