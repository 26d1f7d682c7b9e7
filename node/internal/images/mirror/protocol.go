package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/internal/images/inventory"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/join"
)

const (
	format = 1

	maxQueries      = 32 // in one request
	maxProblemBytes = 200
	maxMessageBytes = 64 << 10
)

// protocol requests a base station's progress with some images. A base station that does not
// support it downloads no images either.
var protocol = rpc.Method[request, response]{
	Name: "/starling/mirror/1", Format: format, MaxRequest: maxMessageBytes, MaxResponse: maxMessageBytes, Idempotent: true,
}

type request struct {
	Format  uint    `cbor:"0,keyasint"`
	Queries []query `cbor:"1,keyasint"`
}

type query struct {
	Image manifest.Digest `cbor:"0,keyasint"`
	// Notice is the signed notice of a delta pack to Image that the requester serves. It may be empty.
	Notice []byte `cbor:"1,keyasint,omitempty"`
}

type response struct {
	Format uint `cbor:"0,keyasint"`
	// Images has an entry for each query. It is empty if the member is not a base station.
	Images []imageState `cbor:"1,keyasint"`
}

type imageState struct {
	Progress uint16 `cbor:"0,keyasint"` // in per mille; 1000 only if the image is complete and verified
	// Pending reports that the image or its pack is incomplete. Problem is set if the download has
	// failed or is paused.
	Pending bool   `cbor:"1,keyasint"`
	Problem string `cbor:"2,keyasint"`
}

// Protocols lists the protocols that the Mirror serves.
func (m *Mirror) Protocols() []rpc.Protocol {
	return []rpc.Protocol{protocol.Serve(m.handle)}
}

func (m *Mirror) handle(_ context.Context, peer envelope.Key, q *request) (*response, error) {
	if len(q.Queries) > maxQueries {
		return nil, canonical.ErrMalformed
	}
	out := response{Format: format}
	if v := m.Cluster.View(); m.isBase(v) {
		for _, x := range q.Queries {
			out.Images = append(out.Images, m.answer(v, x, m.Cluster.IsOperator(peer)))
		}
	}
	return &out, nil
}

// answer returns the state of an image. An operator's node has what is missing and is about to leave,
// so its query also ends the delay before the next attempt.
func (m *Mirror) answer(v *verified.View, q query, fromOperator bool) imageState {
	cache, out := m.Images.Cache, imageState{Pending: true}
	var t *task
	m.mu.Lock()
	if i := slices.IndexFunc(m.tasks, func(t *task) bool { return t.image == q.Image }); i >= 0 {
		t = m.tasks[i]
		out.Progress, out.Problem = t.progress, t.problem
	}
	m.mu.Unlock()
	if cache.Complete(q.Image) {
		out.Progress, out.Pending = 1000, false
	}
	if t == nil {
		return out
	}
	if notice, err := inventory.OpenNotice(v, q.Notice, t.oldImage, t.image); err == nil && fromOperator && !cache.Complete(notice.Pack) {
		out.Pending = true
		if known, err := cache.Notice(v, t.oldImage, t.image); err == nil {
			out.Pending = out.Progress < 1000 || !cache.Complete(known.Pack) // another operator may have built it
		} else if err := m.Cluster.Docs.Replace(join.DeltaDocument, q.Notice); err != nil {
			out.Problem = describe(err)
		}
	}
	if !out.Pending {
		return imageState{Progress: 1000}
	}
	if fromOperator {
		async.Signal(t.retry)
	}
	if paused := m.Transfer.BlockedByConfig(); paused != "" {
		out.Problem = cmp.Or(out.Problem, "downloads are paused: "+paused)
	}
	return out
}

// requestStates returns a base station's state for each query, or nil if it stores no releases.
func requestStates(ctx context.Context, client *rpc.Client, base envelope.Key, queries []query) (all []imageState, err error) {
	for part := range slices.Chunk(queries, maxQueries) {
		r, err := protocol.Call(ctx, client, base, request{format, part})
		if err != nil || len(r.Images) == 0 {
			return nil, err
		}
		if len(r.Images) != len(part) {
			return nil, fmt.Errorf("%w: %d states for %d images", canonical.ErrMalformed, len(r.Images), len(part))
		}
		for _, s := range r.Images {
			all = append(all, imageState{min(s.Progress, 1000), s.Pending, human.OneLine(s.Problem, maxProblemBytes)})
		}
	}
	return all, nil
}
