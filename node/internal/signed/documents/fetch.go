// Package documents fetches content-addressed documents from other members and serves them: releases,
// manifests, plans, rosters and trust metadata.
package documents

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/p2p"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/node/internal/membership/cluster"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// maxSources limits the members that one fetch tries. Their order is partly random, so a retry
	// reaches other members.
	maxSources = 32
	// prefetchWaitDivisor sets how long Get waits for a manifest that is being prefetched: Timing.Call
	// divided by this value.
	prefetchWaitDivisor = 4
)

// Config holds the dependencies of a Fetcher.
type Config struct {
	Cluster *cluster.State
	RPC     *rpc.Client
	Faults  *rpc.Faults
	// OnPlan is called after Plan has fetched a plan.
	OnPlan func()
	// OnWanted is called when a fetch that Want has requested ends.
	OnWanted func(k join.DocumentKind, err error)
	// Held returns the images that this node has, from whose manifests others can be derived.
	Held func() []manifest.Digest
	Log  *slog.Logger
}

// A Fetcher fetches and serves documents. It is safe for concurrent use.
type Fetcher struct {
	Config
	pending    pendingDocuments
	difference lastDifference
	wants      chan wantedDocument // Want drops a request when it is full
	hints      chan manifestHint   // ExpectImage drops a hint when it is full
}

// New returns a Fetcher. Background fetches need FetchWanted and PrefetchManifests to run.
func New(cfg Config) *Fetcher {
	return &Fetcher{Config: cfg, wants: make(chan wantedDocument, 64), hints: make(chan manifestHint, 1)}
}

// Protocols lists the protocols that the Fetcher serves.
func (df *Fetcher) Protocols() []rpc.Protocol {
	return []rpc.Protocol{
		{Name: join.DocumentProtocol, Bulk: true, MaxRequest: join.MaxMetaRequestBytes, Handler: df.handleDocument},
		{Name: join.PackedDocumentProtocol, Bulk: true, MaxRequest: join.MaxMetaRequestBytes, Handler: df.handlePacked},
		{Name: differenceProtocol, Bulk: true, MaxRequest: join.MaxMetaRequestBytes, Handler: df.handleDifference},
	}
}

// handleDocument responds to a request for one document.
func (df *Fetcher) handleDocument(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	q, err := join.DecodeDocumentRequest(request)
	if err != nil {
		return nil, err
	}
	return df.stored(ctx, peer, q.Kind, q.Digest)
}

// stored returns a document for a peer. In a large swarm, a voter that is still fetching the document
// delays its response briefly, so that the fetch can finish. If the peer is also a voter, there is no
// delay, because two voters might otherwise wait for each other.
func (df *Fetcher) stored(ctx context.Context, peer envelope.Key, k join.DocumentKind, d manifest.Digest) ([]byte, error) {
	if v := df.Cluster.View(); df.Cluster.IsLarge(v) && v.IsVoter() && v.Electorate.Seat(peer) < 0 {
		df.pending.await(ctx, d, df.Cluster.Timing.HedgeDelay())
	}
	data, err := df.Cluster.Docs.Get(k, d)
	if errors.Is(err, verified.ErrNoDocument) {
		return nil, nil // an empty response means "not found"
	}
	return data, err
}

// handlePacked is like handleDocument, but compresses the response.
func (df *Fetcher) handlePacked(ctx context.Context, from envelope.Key, request []byte) ([]byte, error) {
	data, err := df.handleDocument(ctx, from, request)
	if err != nil {
		return nil, err
	}
	return df.RPC.Packer.Pack(data)
}

// Query requests a document from a member. An empty result means that the member does not have it.
// Query falls back to the uncompressed protocol if the member does not support compression.
func (df *Fetcher) Query(ctx context.Context, to envelope.Key, k join.DocumentKind, d manifest.Digest) ([]byte, error) {
	request, limit := canonical.Encode(join.DocumentRequest{Format: join.MetaFormat, Kind: k, Digest: d}), k.Limit()
	answer, err := df.RPC.Bulk.Query(ctx, to, join.PackedDocumentProtocol, request, join.MaxPackedBytes(limit))
	if errors.Is(err, p2p.ErrRefused) {
		return df.RPC.Bulk.Query(ctx, to, join.DocumentProtocol, request, limit)
	}
	if err != nil {
		return nil, err
	}
	return df.RPC.Packer.Unpack(answer, limit)
}

// Get returns a document from local storage, or from the first member that has it. The document
// matches the digest, but is not otherwise verified.
func (df *Fetcher) Get(ctx context.Context, k join.DocumentKind, d manifest.Digest) ([]byte, error) {
	if data, err := df.Cluster.Docs.Get(k, d); err == nil {
		return data, nil
	}
	if k == join.ManifestDocument {
		df.pending.await(ctx, d, df.Cluster.Timing.Call/prefetchWaitDivisor)
		if data, err := df.Cluster.Docs.Get(k, d); err == nil { // it was being prefetched
			return data, nil
		}
	}
	return df.fetch(ctx, k, d, nil)
}

// fetch downloads a document from the first member whose copy passes check, which may be nil.
func (df *Fetcher) fetch(ctx context.Context, k join.DocumentKind, d manifest.Digest, check func([]byte) error) ([]byte, error) {
	defer df.pending.begin(d)()
	from := df.Sources(df.Cluster.View())
	// A person may be waiting for the result of a laptop that has not found the other members yet.
	for c := df.Cluster; len(from) == 0 && c.OperatorNode && time.Since(c.Started) < c.Timing.Call && async.Sleep(ctx, c.Timing.Retry/8); {
		from = df.Sources(c.View())
	}
	from = from[:min(len(from), maxSources)]
	data, err := rpc.Hedge(ctx, from, df.Cluster.Timing.HedgeDelay(), func(ctx context.Context, to envelope.Key) ([]byte, error) {
		data, err := df.Request(ctx, to, k, d)
		if err == nil && check != nil {
			err = check(data)
		}
		return data, err
	})
	switch {
	case err == nil:
		return data, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	missing := fmt.Errorf("%w: %s %s (members queried: %d)", verified.ErrNoDocument, k, d.Short(), len(from))
	if err = otherCauses(err); err != nil {
		return nil, fmt.Errorf("%w: %w", missing, err)
	}
	return nil, missing
}

// otherCauses reduces the joined errors of several members to the distinct errors other than a plain
// verified.ErrNoDocument. It returns nil if there are none.
func otherCauses(err error) error {
	all := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all = joined.Unwrap()
	}
	var causes []error
	seen := map[string]bool{verified.ErrNoDocument.Error(): true}
	for _, e := range all {
		if !seen[e.Error()] {
			seen[e.Error()], causes = true, append(causes, e)
		}
	}
	return errors.Join(causes...)
}

// Manifest returns the manifest with digest d, and fetches it if necessary.
func (df *Fetcher) Manifest(ctx context.Context, d manifest.Digest) (*manifest.Manifest, error) {
	data, err := df.Get(ctx, join.ManifestDocument, d)
	if err != nil {
		return nil, err
	}
	return manifest.Decode(data)
}

// Sources lists the members to request a document from. In a large swarm the voters come before the
// operators, because the operator's node would otherwise receive all requests at once. The voters
// either have the document or are fetching it, and each robot starts with a different voter.
func (df *Fetcher) Sources(v *verified.View) []envelope.Key {
	all := df.Cluster.Candidates()
	if !df.Cluster.IsLarge(v) || v.Electorate == nil || v.IsVoter() {
		return all
	}
	var first []envelope.Key
	voters := v.Electorate.Voters
	for i := range voters {
		if to := voters[(int(v.Self)+i)%len(voters)]; slices.Contains(all, to.Key) { // the voter may be online
			first = append(first, to.Key)
		}
	}
	return append(first, slices.DeleteFunc(all, func(k envelope.Key) bool { return slices.Contains(first, k) })...)
}

// Request downloads a document from one member, checks its digest, and stores it.
func (df *Fetcher) Request(ctx context.Context, to envelope.Key, k join.DocumentKind, d manifest.Digest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, df.Cluster.Timing.Call)
	defer cancel()
	data, err := []byte(nil), p2p.ErrRefused
	if k == join.ManifestDocument {
		if bases := df.bases(); len(bases) > 0 {
			data, err = df.queryDifference(ctx, to, d, bases)
		}
	}
	if errors.Is(err, p2p.ErrRefused) {
		data, err = df.Query(ctx, to, k, d)
	}
	switch {
	case errors.Is(err, p2p.ErrFrame):
		df.Faults.WrongDocument(to, fmt.Sprintf("sent a %s that exceeds the size limit", k))
	case errors.Is(err, join.ErrPacking), errors.Is(err, errDifference):
		df.Faults.WrongDocument(to, fmt.Sprintf("sent a %s that cannot be decompressed: %v", k, err))
	}
	if err != nil {
		return nil, err
	}
	if len(data) == 0 {
		return nil, verified.ErrNoDocument
	}
	if got, err := k.Digest(data); err != nil || got != d {
		df.Faults.WrongDocument(to, fmt.Sprintf("sent the wrong content for %s %s", k, d.Short()))
		return nil, verified.ErrNoDocument
	}
	_, err = df.Cluster.Docs.Put(k, data)
	return data, err
}

// StoreRolloutDocuments verifies and stores the release and the plan of a rollout.
func (df *Fetcher) StoreRolloutDocuments(v *verified.View, release, plan []byte) error {
	if v.Trust == nil {
		return errors.New("no trust metadata yet")
	}
	if _, err := v.Trust.VerifyRelease(release); err != nil {
		return err
	}
	if _, _, err := rollout.OpenPlan(plan, v.Swarm, v.Roles().Plan); err != nil {
		return err
	}
	if _, err := df.Cluster.Docs.Put(join.ReleaseDocument, release); err != nil {
		return err
	}
	_, err := df.Cluster.Docs.Put(join.PlanDocument, plan)
	return err
}

// Release returns a release, verified against the trust metadata. It fetches the release if
// necessary.
func (df *Fetcher) Release(ctx context.Context, v *verified.View, ref manifest.Ref) (*manifest.Release, error) {
	doc, err := df.Get(ctx, join.ReleaseDocument, ref.Digest)
	if err != nil {
		return nil, err
	}
	return v.Trust.VerifyRelease(doc)
}

// Plan returns the plan with this digest, verified against the operator's keys.
func (df *Fetcher) Plan(ctx context.Context, v *verified.View, d manifest.Digest) (*rollout.Plan, error) {
	doc, err := df.Get(ctx, join.PlanDocument, d)
	if err != nil {
		return nil, err
	}
	defer df.OnPlan() // the plan may have just arrived
	p, _, err := rollout.OpenPlan(doc, v.Swarm, v.Roles().Plan)
	if !errors.Is(err, envelope.ErrUnsigned) {
		return p, err
	}
	// The digest does not cover the signatures, so a disk or a member can have damaged them unnoticed.
	doc, missing := df.fetch(ctx, join.PlanDocument, d, func(data []byte) error {
		_, _, err := rollout.OpenPlan(data, v.Swarm, v.Roles().Plan)
		return err
	})
	if missing != nil {
		return nil, fmt.Errorf("%w; no member has a valid copy: %v", err, missing)
	}
	if err := df.Cluster.Docs.Replace(join.PlanDocument, doc); err != nil {
		return nil, err
	}
	p, _, err = rollout.OpenPlan(doc, v.Swarm, v.Roles().Plan)
	return p, err
}

// pendingDocuments tracks the documents that this node is fetching, so that a voter can delay its
// response until it has the requested document. All robots, including the voters, need a release's
// manifest at the same moment. If a voter responded "not found", its requesters would all contact
// the operator node instead. The zero value is ready to use, and it is safe for concurrent use.
type pendingDocuments struct {
	mu   sync.Mutex
	done map[manifest.Digest]chan struct{} // closed when the first fetch of the document returns
}

// begin marks a document as being fetched until the returned function is called.
func (c *pendingDocuments) begin(d manifest.Digest) (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done[d] != nil {
		return func() {}
	}
	if c.done == nil {
		c.done = map[manifest.Digest]chan struct{}{}
	}
	done := make(chan struct{})
	c.done[d] = done
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.done, d)
		close(done)
	}
}

// await waits until a document is no longer being fetched. The parameter most is the longest time
// to wait.
func (c *pendingDocuments) await(ctx context.Context, d manifest.Digest, most time.Duration) {
	c.mu.Lock()
	done := c.done[d]
	c.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-time.After(most):
	case <-ctx.Done():
	}
}
