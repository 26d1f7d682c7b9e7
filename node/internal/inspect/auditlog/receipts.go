package auditlog

import (
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/audit"
)

// A receipt identifies the source of an event that carries a signed control.Receipt.
type receipt struct {
	robot     member.Index
	requested bool
}

// receiptLog is the recorded state of one robot's receipts. They have their own rate limit, so that the
// reports of a crash-looping program cannot displace the command that restarts it.
type receiptLog struct {
	limiter
	recent [4]manifest.Digest // newest first; a receipt arrives both as a push and as a response
}

// RecordReceipt queues a robot's verified receipt for a remote command. If this node has sent the
// command, set requested, which exempts the receipt from the rate limit. RecordReceipt retains
// sealed and does not block.
func (r *Recorder) RecordReceipt(robot member.Index, sealed []byte, requested bool) {
	r.enqueue(event{receipt: &receipt{robot, requested}, data: sealed})
}

func (s *state) recordReceipt(e event) {
	l, sum := &s.robotOf(e.receipt.robot, e.view).receipts, manifest.Sum(e.data)
	if slices.Contains(l.recent[:], sum) || !e.receipt.requested && !l.allow(e.at) {
		return
	}
	copy(l.recent[1:], l.recent[:])
	l.recent[0] = sum
	s.record(audit.Receipt, e.at, strconv.Itoa(int(e.receipt.robot)), e.data)
}
