package documents

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/join"
)

const (
	// differenceProtocol sends a manifest as its difference from one that the requester has. The response is
	// packed, and empty if the member lacks the manifest.
	differenceProtocol = "/starling/document/3"
	differenceFormat   = 1
	// maxBases limits the manifests that a request offers.
	maxBases = 12
	// minDifferenceBytes is the size below which a manifest is sent whole.
	minDifferenceBytes = 4 << 10
	maxDifferenceBytes = manifest.MaxBytes + 1<<10
	// maxCopies bounds the chunks that a difference may copy, and so the memory for applying it.
	maxCopies = 1 << 20
)

var errDifference = errors.New("invalid difference between manifests")

type differenceRequest struct {
	Format uint              `cbor:"0,keyasint"`
	Image  manifest.Digest   `cbor:"1,keyasint"`
	Bases  []manifest.Digest `cbor:"2,keyasint"`
}

// A difference holds either a whole manifest, or the edits that produce it from the manifest Base.
type difference struct {
	Format     uint                   `cbor:"0,keyasint"`
	Whole      []byte                 `cbor:"1,keyasint"`
	Base       manifest.Digest        `cbor:"2,keyasint"`
	PieceBytes uint32                 `cbor:"3,keyasint"`
	Entries    []edit[manifest.Entry] `cbor:"4,keyasint"`
	Chunks     []edit[manifest.Chunk] `cbor:"5,keyasint"`
}

// An edit copies Count elements of the base, starting at From, and then adds New.
type edit[T comparable] struct {
	_           struct{} `cbor:",toarray"`
	From, Count uint32
	New         []T
}

// diff returns the edits that produce next from base.
func diff[T comparable](base, next []T) (edits []edit[T]) {
	first := make(map[T]int, len(base))
	for i, x := range slices.Backward(base) {
		first[x] = i
	}
	for len(next) > 0 {
		var e edit[T]
		if from, ok := first[next[0]]; ok {
			for e.From = uint32(from); from < len(base) && len(next) > 0 && base[from] == next[0]; from++ {
				e.Count, next = e.Count+1, next[1:]
			}
		}
		for ; len(next) > 0; next = next[1:] {
			if _, ok := first[next[0]]; ok {
				break
			}
			e.New = append(e.New, next[0])
		}
		edits = append(edits, e)
	}
	return edits
}

// patch applies edits that copy at most the given number of elements.
func patch[T comparable](base []T, edits []edit[T], copies int) (next []T, err error) {
	for _, e := range edits {
		if uint64(e.From)+uint64(e.Count) > uint64(len(base)) || int(e.Count) > copies {
			return nil, errDifference
		}
		copies -= int(e.Count)
		next = append(append(next, base[e.From:][:e.Count]...), e.New...)
	}
	return next, nil
}

// encodeDifference returns the shortest description of an encoded manifest. base may be nil.
func encodeDifference(base, next []byte) []byte {
	if from, err := manifest.Decode(base); err == nil {
		if to, err := manifest.Decode(next); err == nil {
			d := difference{differenceFormat, nil, manifest.Sum(base), to.PieceBytes, diff(from.Entries, to.Entries), diff(from.Chunks, to.Chunks)}
			if data := canonical.Encode(d); len(data) < len(next) {
				return data
			}
		}
	}
	return canonical.Encode(difference{Format: differenceFormat, Whole: next})
}

// decodeDifference returns the encoded manifest that data describes. The caller must check its digest.
func decodeDifference(data []byte, stored func(manifest.Digest) ([]byte, error)) ([]byte, error) {
	var d difference
	if err := canonical.DecodeFormat(data, maxDifferenceBytes, "difference", differenceFormat, &d); err != nil {
		return nil, fmt.Errorf("%w: %w", errDifference, err)
	}
	if d.Base.IsZero() {
		return d.Whole, nil
	}
	encoded, err := stored(d.Base)
	if err != nil {
		return nil, err
	}
	base, err := manifest.Decode(encoded)
	if err != nil {
		return nil, err
	}
	entries, err := patch(base.Entries, d.Entries, len(base.Entries))
	chunks, tooMany := patch(base.Chunks, d.Chunks, maxCopies)
	m := manifest.Manifest{Format: manifest.FormatOf(entries), PieceBytes: d.PieceBytes, Entries: entries, Chunks: chunks}
	return m.Encode(), errors.Join(err, tooMany)
}

// lastDifference keeps the latest response, because most robots request the same one at the same time.
type lastDifference struct {
	mu          sync.Mutex // held while a response is computed, which does no I/O
	image, base manifest.Digest
	response    []byte
}

// handleDifference responds with the difference from the offered manifest whose size is closest.
func (df *Fetcher) handleDifference(ctx context.Context, peer envelope.Key, request []byte) ([]byte, error) {
	var q differenceRequest
	if err := canonical.DecodeFormat(request, join.MaxMetaRequestBytes, "request", differenceFormat, &q); err != nil {
		return nil, err
	}
	next, err := df.stored(ctx, peer, join.ManifestDocument, q.Image)
	if len(next) == 0 {
		return nil, err
	}
	var base []byte
	var closest manifest.Digest
	distance := func(b []byte) int { return max(len(b)-len(next), len(next)-len(b)) }
	for _, d := range q.Bases[:min(len(q.Bases), maxBases)] {
		if len(next) < minDifferenceBytes {
			break
		}
		if b, err := df.storedManifest(d); err == nil && (base == nil || distance(b) < distance(base)*9/10) { // earlier offers are newer
			base, closest = b, d
		}
	}
	last := &df.difference
	last.mu.Lock()
	defer last.mu.Unlock()
	if last.response != nil && last.image == q.Image && last.base == closest {
		return last.response, nil
	}
	response, err := df.RPC.Packer.Pack(encodeDifference(base, next))
	if err == nil && len(next) >= minDifferenceBytes {
		last.image, last.base, last.response = q.Image, closest, response
	}
	return response, err
}

func (df *Fetcher) storedManifest(d manifest.Digest) ([]byte, error) {
	return df.Cluster.Docs.Get(join.ManifestDocument, d)
}

// bases returns the images that this node has, those of active releases first.
func (df *Fetcher) bases() (all []manifest.Digest) {
	held := df.Held()
	slices.SortFunc(held, func(a, b manifest.Digest) int { return slices.Compare(a[:], b[:]) })
	if o := df.Cluster.View().Order; o != nil {
		for _, c := range o.Components {
			if rel := df.Cluster.Releases.Get(c.Active.Digest); rel != nil {
				for _, v := range rel.Variants {
					if i := slices.Index(held, v.Manifest); i >= 0 {
						all, held = append(all, v.Manifest), slices.Delete(held, i, i+1)
					}
				}
			}
		}
	}
	all = append(all, held...)
	return all[:min(len(all), maxBases)]
}

// queryDifference is like Query for a manifest. Older members refuse it.
func (df *Fetcher) queryDifference(ctx context.Context, to envelope.Key, image manifest.Digest, bases []manifest.Digest) ([]byte, error) {
	request := canonical.Encode(differenceRequest{differenceFormat, image, bases})
	data, err := df.RPC.Bulk.Query(ctx, to, differenceProtocol, request, join.MaxPackedBytes(maxDifferenceBytes))
	if err == nil {
		data, err = df.RPC.Packer.Unpack(data, maxDifferenceBytes)
	}
	if err != nil || len(data) == 0 {
		return nil, err
	}
	return decodeDifference(data, df.storedManifest)
}
