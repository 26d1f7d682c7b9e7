package netsim

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/consensus/order"
	"github.com/starling-swarm/starling/netsim/scenario"
	"github.com/starling-swarm/starling/node"
)

// This file has the operators' nodes that start from an empty disk: restored laptops and CI jobs.

// A backup is the content of the file that "starling key backup" writes.
type backup struct {
	heir node.Heir
	key  ed25519.PrivateKey // the operator's key
}

// backUp adds a spare member to the swarm, and saves its key with the current documents.
func (c *command) backUp(ctx context.Context) error {
	o := c.o
	spare := o.w.random("spare", c.Status.Self.ID, envelope.KeyOf(o.key)).key()
	if err := c.AwaitQuorum(ctx); err != nil {
		return err
	}
	if _, err := c.Enroll(ctx, o.key, envelope.KeyOf(spare), true); err != nil {
		return err
	}
	hand, err := c.Client.Handover(ctx)
	if err == nil {
		o.backup = &backup{node.Heir{Swarm: o.w.swarm, Root: c.Trust.Root(), Key: spare, Documents: hand.Documents, Replaces: c.Status.Self.ID}, o.key}
	}
	return err
}

// restore replaces the laptop with a new one at the same address, which starts from the last backup.
func (o *operator) restore(ctx context.Context) error {
	if o.backup == nil {
		return fmt.Errorf("%s has no backup", o.name)
	}
	o.key, o.cfg.OperatorKey = o.backup.key, o.backup.key
	if err := o.reinstall(ctx, &o.backup.heir); err != nil {
		return err
	}
	return o.seedAgain(ctx)
}

// seedAgain imports the operator's last release if the lost laptop had its only copy.
func (o *operator) seedAgain(ctx context.Context) error {
	r := o.seeded.Load()
	o.w.observer.mu.Lock()
	lost := r != nil && !o.w.anyDownloaded(r.spec.Ref(), "")
	o.w.observer.mu.Unlock()
	if !lost {
		return nil
	}
	n, err := o.activeNode()
	if err == nil {
		_, err = n.Import(ctx, r.star)
	}
	return err
}

// reinstall erases the machine's state, and starts it as the member that heir describes.
func (o *operator) reinstall(ctx context.Context, heir *node.Heir) error {
	o.switchedOff.Add(1) // no fault may boot it meanwhile
	defer o.switchedOff.Add(-1)
	o.crash()
	if last := o.lastRun(); last != nil {
		<-last.done
	}
	o.powerOn(o.startCount() == 0)
	files, _ := os.ReadDir(o.cfg.Dir) // there are none before the first start
	for _, f := range files {
		if err := os.RemoveAll(filepath.Join(o.cfg.Dir, f.Name())); err != nil {
			return err
		}
	}
	id, err := node.Restore(o.cfg.Dir, heir)
	if err != nil {
		return fmt.Errorf("restore %s: %w", o.name, err)
	}
	o.cfg.Name, o.cfg.Invite = string(id), nil
	o.w.mu.Lock()
	o.w.byName[string(id)] = &o.machine
	o.w.mu.Unlock()
	o.w.checks.OnReinstall(o.checked, id)
	if err := o.start(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	return o.ready(ctx)
}

// maySplit reports whether an operator can act without knowing what another machine has signed.
func (w *World) maySplit() bool {
	return len(w.scenario.Operators) > 1 || slices.ContainsFunc(w.scenario.Story, func(s scenario.Step) bool { return s.Restore != nil })
}

// operatorNamed returns the named operator, or nil.
func (w *World) operatorNamed(name string) *operator {
	return lists.First(clone(w, &w.operators), func(o *operator) bool { return o.name == name })
}

func (o *operator) isJob() bool { return o.releaseKey != nil }

// jobMemberKey returns the member key in a CI job's credential.
func (o *operator) jobMemberKey() ed25519.PrivateKey { return o.w.random("job", o.name).key() }

// beginJob starts the temporary node of a CI job, and waits until it has caught up with the voters.
func (o *operator) beginJob(ctx context.Context) error {
	if o.running() == nil {
		heir, err := o.fetchDocuments(ctx)
		if err == nil {
			err = o.reinstall(ctx, heir)
		}
		if err != nil {
			return err
		}
	}
	for {
		n, err := o.activeNode()
		if err != nil || n.Status().Quorum.OK && n.Releases().Trust.Published {
			return err
		}
		if err := sleep(ctx, tick); err != nil {
			return fmt.Errorf("the job has not reached a quorum: %w", err)
		}
	}
}

// fetchDocuments copies the documents of the first reachable member that accepts the job's credential.
// It stands in for node.FetchDocuments, which opens real sockets.
func (o *operator) fetchDocuments(ctx context.Context) (*node.Heir, error) {
	key := o.jobMemberKey()
	o.host.Start()
	for _, m := range slices.Backward(o.w.machines()) {
		l, v := m.running(), m.view()
		if l == nil || v == nil || v.Member(envelope.KeyOf(key)) == nil || !o.w.net.Reach(o.host.Index(), m.host.Index()) {
			continue
		}
		if hand, err := l.node.Handover(ctx); err == nil {
			return &node.Heir{Swarm: o.w.swarm, Root: v.Root, Key: key, Documents: hand.Documents}, nil
		}
	}
	return nil, errors.New("no reachable member accepts the job's credential")
}

// jobTimeout is how long a CI job follows its rollout.
const jobTimeout = 10 * time.Minute

// endJob stops the node of a CI job when no rollout is running any more. It does nothing for a laptop.
func (o *operator) endJob(ctx context.Context) {
	if !o.isJob() {
		return
	}
	end := time.Now().Add(jobTimeout)
	over := func() bool {
		v := o.view()
		return v == nil || v.Order == nil || v.Order.Rollout == nil || v.Order.Rollout.Status != order.Running || !time.Now().Before(end)
	}
	if poll(ctx, over) != nil {
		return
	}
	o.w.noteSent()
	if err := o.shutDown(ctx); err != nil {
		o.w.truth.note(o.name, "step-failed", "end of the job: %v", err)
	}
}
