// Package enrol makes a machine a member of a swarm. It redeems an invite, pulls the first
// metadata, and keeps the member's name in sync with its configuration.
package enrol

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/halt"
	"github.com/starling-swarm/starling/node/internal/inspect/history"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/membership/admin"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/membership/policy"
	"github.com/starling-swarm/starling/node/internal/nodeerr"
	"github.com/starling-swarm/starling/node/internal/peers/discovery"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/metadata"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/internal/wording"
	"github.com/starling-swarm/starling/node/join"
	"github.com/starling-swarm/starling/node/model"
)

// A Joiner enrols one node. node.Config describes the settings.
type Joiner struct {
	Cluster   *cluster.State
	RPC       *rpc.Client
	Discovery *discovery.Service
	Syncer    *metadata.Syncer
	History   *history.Log
	Log       *slog.Logger

	Invite           *join.Invite
	Applicant        *join.Applicant
	Name, FormerName string
	Named            bool
	// RetryNow signals that the operator's node has connected. The next request uses that connection.
	RetryNow <-chan struct{}

	// Queued is true while the operator's node has admitted this node, but the voters have not
	// decided on it.
	Queued atomic.Bool
	// OperatorOffline is true while a member responds, but cannot reach the operator's node.
	OperatorOffline atomic.Bool
	waitReason      atomic.Pointer[string]
	// responded is the address of the latest response. It is tried first, because a request to any other
	// address would reuse its connection, and make that address appear to work. Join owns it.
	responded string
}

// errWait means that the operator's node has admitted this node, but the voters have not decided on
// the roster yet. The request should be retried.
var errWait = errors.New("node: admitted, waiting for the voters to confirm")

// Join sends join requests to the operator's node until this robot is admitted or refused, or ctx
// ends.
func (jn *Joiner) Join(ctx context.Context) error {
	i := jn.Invite
	q, err := i.Request(jn.Cluster.Key(), jn.Name, policy.Platform(), jn.Cluster.Level())
	if err != nil {
		return err
	}
	if mine := jn.Cluster.Profile; i.Profile != "" && i.Profile != mine {
		jn.Log.Warn("this node's timing profile differs from the swarm's; set the profile", "profile", mine, "swarm", i.Profile)
	}
	lastResponse := time.Now()
	for search := false; ; {
		pause := time.After(async.Jitter(retryDelay(jn.Cluster.Timing, time.Since(lastResponse)))) // start now, so that a timed-out attempt is retried at once
		r, addr, err := jn.requestJoin(ctx, i, q, search)
		if err == nil {
			jn.sendApplication(ctx, addr)
			return jn.saveMembership(i, r, addr)
		}
		if errors.Is(err, nodeerr.ErrRefused) {
			return err
		}
		if ctx.Err() != nil { // stopping a waiting node deserves no warning
			return ctx.Err()
		}
		search = !errors.Is(err, errWait) && !operatorIsBusy(err)
		if !search {
			lastResponse, jn.responded = time.Now(), addr
		}
		next := "check that \"starling agent\" is running on the operator's laptop, and that this machine can reach the laptop; if the laptop is behind NAT, run \"starling node reach\" there with this machine's address"
		why := jn.describeWait(err)
		explanation := why
		offline := search && errors.Is(err, p2p.ErrNoCircuit)
		if errors.Is(err, errWait) {
			explanation, next = join.Wait.Text(), "bring an offline voter back online"
		} else if offline {
			next = wording.StartOperatorHint
		}
		jn.Log.Warn("cannot join the swarm yet; retrying", "addresses", i.Addrs, "err", err, "explanation", explanation, "next", next)
		jn.Queued.Store(errors.Is(err, errWait))
		jn.OperatorOffline.Store(offline)
		jn.setWaitReason(why)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-pause:
		case <-jn.RetryNow:
		}
	}
}

// backoffShare is the divisor that turns the duration of an outage into the delay between attempts.
const backoffShare = 10

// retryDelay returns the delay before the next join request, when the operator's node has been
// unreachable for the given time. A robot may wait for days, and each attempt sends multicast queries.
func retryDelay(t cluster.Timing, unreachable time.Duration) time.Duration {
	return min(max(unreachable/backoffShare, t.Retry), t.Pull)
}

// errOwnAddresses means that an invite has no address that leads to another node.
var errOwnAddresses = errors.New("all addresses in the invite point to this machine")

// A noCircuitError means that the member at addr cannot reach the operator's node.
type noCircuitError struct {
	error
	addr string
}

func (e *noCircuitError) Unwrap() error { return e.error }

// describeWait returns the reason that status shows after a join request has failed with err.
func (jn *Joiner) describeWait(err error) string {
	i := jn.Invite
	why := "the operator's node at " + strings.Join(i.Addrs, ", ") + " " + rpc.WhyUnreachable(err)
	switch relay, viaRelay := errors.AsType[*noCircuitError](err); {
	case viaRelay:
		why = "the operator's laptop is offline: the swarm responds at " + relay.addr + ", but only the laptop that created the invite can admit this machine"
	case errors.Is(err, errOwnAddresses):
		why = fmt.Sprintf("%v (%s), and the operator's node was not found on the local network", err, strings.Join(i.Addrs, ", "))
	case jn.Discovery.HasNoNetwork():
		why = "this machine has no network connection; " + why
	}
	if time.Now().After(i.Expires) { // the attempts continue, because this machine's clock may be wrong
		why += "; according to this machine's clock, the invite expired on " + i.Expires.Local().Format("2006-01-02 15:04")
	}
	return why
}

// requestJoin sends the join request to each address in the invite, until it gets a response. A
// "busy" error counts as a response. If the parameter search is set, requestJoin also searches the
// local network for members, because the operator's node may have changed its address. The members
// found are tried only if no address in the invite responds.
func (jn *Joiner) requestJoin(ctx context.Context, i *join.Invite, q *join.Request, search bool) (*join.Reply, string, error) {
	var found []model.Neighbour
	var searching sync.WaitGroup
	defer searching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if search {
		searching.Go(func() { found = jn.Discovery.Neighbours(ctx, i.Swarm) })
	}
	addrs := i.Addrs
	if jn.responded != "" {
		addrs = withFirst(jn.responded, addrs)
	}
	r, addr, err := jn.requestJoinAt(ctx, addrs, i, q)
	if r != nil || errors.Is(err, errWait) || errors.Is(err, nodeerr.ErrRefused) || operatorIsBusy(err) || ctx.Err() != nil {
		return r, addr, err
	}
	searching.Wait()
	var near []string
	for _, at := range found {
		if a := network.BulkAddr(at); !slices.Contains(i.Addrs, a) {
			near = append(near, a)
		}
	}
	if r, addr, again := jn.requestJoinAt(ctx, near, i, q); r != nil || errors.Is(again, errWait) || errors.Is(again, nodeerr.ErrRefused) || errors.Is(again, p2p.ErrNoCircuit) {
		return r, addr, again
	}
	return nil, "", err
}

// operatorIsBusy reports whether the operator's node itself is at a limit. A busy host with another key
// is a relay or a stranger, and must not keep the robot from other addresses.
func operatorIsBusy(err error) bool {
	return errors.Is(err, p2p.ErrBusy) && !errors.Is(err, p2p.ErrWrongKey)
}

// requestJoinAt sends the join request to each address in turn, until one responds.
func (jn *Joiner) requestJoinAt(ctx context.Context, addrs []string, i *join.Invite, q *join.Request) (*join.Reply, string, error) {
	if addrs = slices.DeleteFunc(slices.Clone(addrs), jn.Discovery.IsOwnAddress); len(addrs) == 0 {
		return nil, "", errOwnAddresses
	}
	var errs []error
	for _, addr := range addrs {
		ctx, cancel := context.WithTimeout(ctx, jn.Cluster.Timing.Call)
		data, err := jn.RPC.Bulk.CallAt(ctx, addr, i.Operator, join.Protocol, q.Encode(), join.MaxReplyBytes)
		cancel()
		if operatorIsBusy(err) { // the other addresses lead to the same node
			return nil, addr, err
		}
		if errors.Is(err, p2p.ErrNoCircuit) {
			err = &noCircuitError{err, addr}
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		r, err := join.DecodeReply(data)
		if err != nil {
			return nil, addr, err
		}
		if r.Refusal == join.Wait {
			return nil, addr, errWait
		}
		if r.Refusal != join.None {
			return nil, addr, refusalError(r.Refusal)
		}
		return r, addr, nil
	}
	return nil, "", errors.Join(errs...)
}

// withFirst returns a copy of addrs that begins with first.
func withFirst(first string, addrs []string) []string {
	return append([]string{first}, slices.DeleteFunc(slices.Clone(addrs), func(a string) bool { return a == first })...)
}

// saveMembership records in the state directory that this node has joined a swarm.
func (jn *Joiner) saveMembership(i *join.Invite, r *join.Reply, addr string) error {
	if err := halt.Create(jn.Cluster.Dir.Path("halt"), i.Swarm); err != nil {
		return err
	}
	if err := saveRequestedName(jn.Cluster.Dir, jn.Name, r.ID); err != nil {
		return err
	}
	// The address that has worked comes first. It may have been found on the local network.
	addrs := slices.DeleteFunc(withFirst(addr, i.Addrs), jn.Discovery.IsOwnAddress)
	jn.Cluster.SetMembership(statedir.Membership{
		Format: 1, Swarm: i.Swarm, Root: i.Root, Index: r.Index, ID: r.ID, Operator: i.Operator, Addrs: addrs,
	})
	jn.Log.Info("joined", "swarm", i.Swarm, "member", r.ID, "by", addr)
	return jn.Cluster.Dir.SaveMembership(jn.Cluster.Membership)
}

// MeetFounder exchanges gossip state with the founder, the operator's node that will bootstrap the
// swarm. It retries for up to Timing.VoterUp. Without this exchange, a new robot might contact only
// robots whose roster does not contain it yet. Those robots ignore the new robot, so the founder
// would not learn of it until the next periodic exchange.
func (jn *Joiner) MeetFounder(ctx context.Context) error {
	for end := time.Now().Add(jn.Cluster.Timing.VoterUp); time.Now().Before(end); {
		pause := time.After(jn.Cluster.Timing.Retry / rpc.RedialShare)
		v := jn.Cluster.View()
		at, known := jn.Discovery.Book.Lookup(cluster.Founder)
		if v.Order != nil || v.Self == cluster.Founder || !known || !jn.Cluster.IsEager(v) {
			return nil
		}
		err := jn.Cluster.Gossip.Meet(net.JoinHostPort(at.Host, strconv.Itoa(int(at.Gossip))))
		if err == nil {
			return nil
		}
		jn.Log.Debug("cannot reach the operator's node", "err", err)
		select {
		case <-pause:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// refusalError returns the error for a final refusal. It wraps nodeerr.ErrRefused.
func refusalError(r join.Refusal) error {
	code := cause.JoinRefused
	if r == join.KeyInUse {
		code = cause.JoinKeyRejected
	}
	return cause.Errorf(cause.Cause{Code: code}, "%w: %s", nodeerr.ErrRefused, r.Text())
}

// JoinNow serves discovery.JoinNowProtocol to the operator's node that has issued the invite, which may
// be nil. The returned channel signals each request; see Joiner.RetryNow.
func JoinNow(invite *join.Invite) (rpc.Protocol, <-chan struct{}) {
	requests := make(chan struct{}, 1)
	handle := func(_ context.Context, peer envelope.Key, _ []byte) ([]byte, error) {
		if invite == nil || peer != invite.Operator {
			return nil, nodeerr.ErrStranger
		}
		async.Signal(requests)
		return nil, nil
	}
	return rpc.Protocol{Name: discovery.JoinNowProtocol, Bulk: true, Urgent: true, Joining: true, Handler: handle}, requests
}

const (
	// overruledFile holds the name that this node requested when it joined, if it was assigned an
	// unrelated name.
	overruledFile = "overruled"
)

// KeepName renames this node in the roster if the configured name has changed since the node
// joined. A node that has replaced another member keeps that member's name until the configured
// name is changed.
func (jn *Joiner) KeepName(ctx context.Context) error {
	switch requested, ok, err := statedir.Load[string](jn.Cluster.Dir.Path(overruledFile)); {
	case err != nil:
		jn.Log.Warn("cannot read the name requested when joining; keeping the current name", "err", err)
		return nil
	case ok && (requested == jn.Name || requested == jn.FormerName):
		return nil
	}
	warned := false
	for jn.Named {
		v := jn.Cluster.View()
		if admin.HasName(v.ID, jn.Name) || jn.FormerName != "" && admin.HasName(v.ID, jn.FormerName) {
			return nil
		}
		id, err := jn.requestRename(ctx, v)
		switch {
		case err == nil:
			jn.Log.Info("this member was renamed", "member", id, "before", v.ID)
			return nil
		case ctx.Err() != nil:
			return nil
		case !warned:
			jn.Log.Warn("cannot rename this member yet; an operator's node must be online", "member", v.ID, "name", jn.Name, "err", err)
			warned = true
		}
		if !async.Sleep(ctx, async.Jitter(jn.Cluster.Timing.Pull)) {
			return nil
		}
	}
	return nil
}

// saveRequestedName stores or removes the name that this node requested when it joined. If the node
// was instead assigned the name of a member that it replaces, the requested name is stored for
// KeepName to read. Otherwise any stored name is removed.
func saveRequestedName(d statedir.Dir, requested string, got member.ID) error {
	if !manifest.ValidName(requested) || admin.HasName(got, requested) {
		return statedir.Remove(d.Path(overruledFile))
	}
	return statedir.Save(d.Path(overruledFile), requested)
}

// requestRename requests the configured name from each operator's node in turn, until one responds
// with a name.
func (jn *Joiner) requestRename(ctx context.Context, v *verified.View) (member.ID, error) {
	if jn.Cluster.OperatorNode {
		id, err := jn.RPC.Dispatch(ctx, jn.Cluster.Key(), admin.RenameProtocol, []byte(jn.Name))
		return member.ID(id), err
	}
	err := errors.New("node: the swarm has no operator's node")
	for _, m := range v.Roster.Members {
		if m.Role != member.Operator || m.Revoked {
			continue
		}
		var response []byte
		if response, err = jn.RPC.Call(ctx, m.Key, admin.RenameProtocol, []byte(jn.Name), admin.MaxNameBytes); err == nil {
			return member.ID(response), nil
		}
		if errors.Is(err, p2p.ErrRefused) {
			err = fmt.Errorf("%s does not support renaming; update starling on that node: %w", m.ID, err)
		}
	}
	return "", err
}
