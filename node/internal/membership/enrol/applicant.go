package enrol

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
)

// applicationAttempts limits the attempts to send the keys of an applicant.
const applicationAttempts = 3

// sendApplication sends the applicant's keys, if there is one, to the node at addr that has admitted this
// node. A failure does not fail the join, because the person can also send the keys by hand.
func (jn *Joiner) sendApplication(ctx context.Context, addr string) {
	if jn.Applicant == nil {
		return
	}
	m := &admin.ApplyMethod
	request := canonical.Encode(admin.Application{Format: m.Format, Keys: *jn.Applicant})
	var err error
	for range applicationAttempts {
		limited, cancel := context.WithTimeout(ctx, jn.Cluster.Timing.Call)
		_, err = jn.RPC.Bulk.CallAt(limited, addr, jn.Invite.Operator, m.Name, request, m.MaxResponse)
		if cancel(); err == nil {
			return
		}
	}
	explanation := "the inviting laptop has not received your public keys, so its owner needs the command below"
	if errors.Is(err, p2p.ErrRefused) {
		explanation = "the inviting laptop runs an older version of Starling; its owner must update it, and then needs the command below"
	}
	jn.Log.Warn("cannot send the keys to the inviting laptop", "err", err, "explanation", explanation)
}
