// Package refusal holds the releases that a member refuses although its current documents do not say so.
// It does no I/O and verifies no signatures. [The design] states the rule and its bounds.
//
// [The design]: ../DESIGN.md#refusals
package refusal

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	format = 1
	// MaxEntries bounds each list of a Set. At the bound the oldest entry is dropped.
	MaxEntries = 1024
	maxBytes   = 1 << 20
)

// A Block is the block of a release that a member has verified, and that its newest order does not list.
type Block struct {
	Release manifest.Digest `cbor:"0,keyasint"`
	// Rollouts is the highest rollout ID at which the block is known to have held.
	Rollouts uint64 `cbor:"1,keyasint"`
	// Genesis identifies the generation whose voters have blocked the release. It is zero for a rollback
	// that no voters have recorded.
	Genesis manifest.Digest `cbor:"2,keyasint"`
	// Signer is the key on which the block rests: that of the genesis, or of the rollback.
	Signer envelope.Key `cbor:"3,keyasint"`
}

// A Disowned is a release that the owners did not know when they declared a signing key stolen.
type Disowned struct {
	Component string       `cbor:"0,keyasint"`
	Release   manifest.Ref `cbor:"1,keyasint"`
}

// A Set is immutable. Its methods return the receiver itself if nothing changes.
type Set struct {
	Format   uint       `cbor:"0,keyasint"`
	Blocks   []Block    `cbor:"1,keyasint"`
	Disowned []Disowned `cbor:"2,keyasint"`
	// Thefts are the stolen signing keys that Disowned accounts for.
	Thefts []envelope.Key `cbor:"3,keyasint"`
}

// New returns an empty set.
func New() *Set { return &Set{Format: format} }

// Decode parses the result of Encode.
func Decode(data []byte) (*Set, error) {
	var s Set
	if err := canonical.DecodeFormat(data, maxBytes, "refusals", format, &s); err != nil {
		return nil, err
	}
	return &s, nil
}

// Encode returns the stored form of s.
func (s *Set) Encode() []byte { return canonical.Encode(s) }

// BlockOf returns the block of a release. s may be nil.
func (s *Set) BlockOf(release manifest.Digest) (Block, bool) {
	if s != nil {
		if i := slices.IndexFunc(s.Blocks, func(b Block) bool { return b.Release == release }); i >= 0 {
			return s.Blocks[i], true
		}
	}
	return Block{}, false
}

// Disowns reports whether s lists a release as disowned. s may be nil.
func (s *Set) Disowns(release manifest.Digest) bool {
	return s != nil && slices.ContainsFunc(s.Disowned, func(d Disowned) bool { return d.Release.Digest == release })
}

// WithBlock adds b in place of an earlier block of its release.
func (s *Set) WithBlock(b Block) *Set {
	if slices.Contains(s.Blocks, b) {
		return s
	}
	next := *s.WithoutBlocks(func(old Block) bool { return old.Release == b.Release })
	next.Blocks = appendBounded(next.Blocks, b)
	return &next
}

// WithoutBlocks removes the blocks that are lifted.
func (s *Set) WithoutBlocks(lifted func(Block) bool) *Set {
	next := *s
	if next.Blocks = slices.DeleteFunc(slices.Clone(s.Blocks), lifted); len(next.Blocks) == len(s.Blocks) {
		return s
	}
	return &next
}

// WithRollouts replaces the field Rollouts of each block.
func (s *Set) WithRollouts(of func(Block) uint64) *Set {
	next := *s
	next.Blocks = slices.Clone(s.Blocks)
	for i, b := range next.Blocks {
		next.Blocks[i].Rollouts = of(b)
	}
	if slices.Equal(next.Blocks, s.Blocks) {
		return s
	}
	return &next
}

// WithThefts records the stolen signing keys, and adds the releases that their owners disown.
func (s *Set) WithThefts(keys []envelope.Key, releases []Disowned) *Set {
	next := *s
	next.Thefts = keys
	for _, d := range releases {
		if !next.Disowns(d.Release.Digest) {
			next.Disowned = appendBounded(next.Disowned, d)
		}
	}
	return &next
}

// WithoutDisowned removes the releases that the owners have signed after all.
func (s *Set) WithoutDisowned(signed func(Disowned) bool) *Set {
	next := *s
	if next.Disowned = slices.DeleteFunc(slices.Clone(s.Disowned), signed); len(next.Disowned) == len(s.Disowned) {
		return s
	}
	return &next
}

func appendBounded[T any](list []T, entry T) []T {
	return append(slices.Clone(list[max(0, len(list)+1-MaxEntries):]), entry)
}
