package remote

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/node/audit"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
)

// An Auditor brings receipts into the audit logs of the voters, the base stations and the operators'
// nodes. Older nodes refuse its protocol, or the receipts whose commands they cannot read, and record
// only the robot's health reports.
type Auditor struct {
	Cluster  *cluster.State
	RPC      *rpc.Client
	Recorder *auditlog.Recorder // set before the node is ready
}

// Protocols lists the protocols that the Auditor serves.
func (au *Auditor) Protocols() []rpc.Protocol {
	return []rpc.Protocol{{Name: receiptProtocol, MaxRequest: envelope.MaxBytes(envelope.Receipt), Idempotent: true, Handler: au.handle}}
}

// Publish records a receipt of this robot, and sends it to the members that are online and keep an
// audit log.
func (au *Auditor) Publish(ctx context.Context, g *errgroup.Group, c *control.Command, receipt []byte) {
	au.Recorder.RecordReceipt(recordKind(c), au.Cluster.View().Self, receipt, false)
	au.RPC.PushWhile(ctx, g, au.Cluster.ReportRecipients(), receiptProtocol, receipt, func() bool { return true })
}

// handle records a receipt. Only the robot itself may send it, so that no other member can repeat it.
func (au *Auditor) handle(_ context.Context, peer envelope.Key, receipt []byte) ([]byte, error) {
	v := au.Cluster.View()
	robot := v.Member(peer)
	if robot == nil {
		return nil, nodeerr.ErrStranger
	}
	r, err := control.OpenReceipt(receipt, v.Swarm, peer)
	if err != nil {
		return nil, err
	}
	c, _, err := control.OpenCommand(r.Command, v.Swarm, v.Roles().Plan)
	if err != nil {
		return nil, err
	}
	if c.Robot != peer {
		return nil, errors.New("the receipt is about a command for another robot")
	}
	au.Recorder.RecordReceipt(recordKind(c), robot.Index, receipt, false)
	return nil, nil
}

func recordKind(c *control.Command) audit.Kind {
	switch {
	case c.Action.OnLock():
		return audit.LockReceipt
	case c.To != "":
		return audit.RollbackToReceipt
	case c.Action == control.Rollback:
		return audit.RollbackReceipt
	}
	return audit.Receipt
}
