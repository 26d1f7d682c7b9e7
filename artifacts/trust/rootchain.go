package trust

import (
	"fmt"
	"slices"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A full root chain omits old roots that left the owners unchanged. The chain stays verifiable from
// any earlier state, because the owners who signed the next root are also those of the previous one.

const (
	// ShortenedFormat is the format of a bundle that omits roots.
	ShortenedFormat = 2
	// MaxRootVersion bounds the version of a root. Key rotation restarts 32-bit counters at a
	// million times this version.
	MaxRootVersion = 2048
	// maxChainBytes bounds the roots of a bundle, and leaves the rest for the releases.
	maxChainBytes = MaxBundleBytes / 4 * 3
	// recentRoots is the number of newest roots that are never omitted.
	recentRoots = 16
	// maxOwnerChanges is the number of changes of owners that always fit into MaxRoots, next to the
	// recent roots and those around the addition of each operator.
	maxOwnerChanges = 200
	// omittedField is the field of the newest root with which the owners sign the omissions. Otherwise
	// an operator key could erase the history of the keys.
	omittedField = "x-starling-omitted"
)

// makeRoomForRoot omits old roots until the chain has room for another. b is p's encoding.
func (p *parts) makeRoomForRoot(b *Bundle) error {
	if len(b.Roots) >= MaxRootVersion {
		return fmt.Errorf("%w: the trust metadata has reached the limit of %d root versions: create a new swarm", ErrInvalid, MaxRootVersion)
	}
	size := chainBytes(b)
	for len(p.roots) >= MaxRoots || size > maxChainBytes {
		i := p.leastNeededRoot()
		if i < 0 && len(p.roots) >= MaxRoots {
			return fmt.Errorf("%w: the owners have changed too often for the limit of %d roots: create a new swarm", ErrInvalid, MaxRoots)
		} else if i < 0 {
			break // the bundle may still fit
		}
		size -= len(b.Roots[p.roots[i].Signed.Version-1])
		p.roots = slices.Delete(p.roots, i, i+1)
	}
	return nil
}

func chainBytes(b *Bundle) int {
	return lists.Sum(b.Roots, func(r []byte) int { return len(r) })
}

// leastNeededRoot returns the index of the root to omit next, or -1 if all are needed. It prefers
// the oldest root that is not next to a change of operators, which Set.TakenOut looks for. The
// roots around the addition of a current operator always stay, because the credential of a CI job
// names one of them.
func (p *parts) leastNeededRoot() int {
	operators := func(r *rootMeta) []envelope.Key { return rootRole(r, metadata.TIMESTAMP).Keys }
	current, fallback := operators(p.root()), -1
	for i := 1; i < len(p.roots)-recentRoots; i++ {
		if !sameOwners(p.roots[i-1], p.roots[i]) {
			continue
		}
		before, at, after := operators(p.roots[i-1]), operators(p.roots[i]), operators(p.roots[i+1])
		if sameKeys(before, at) && sameKeys(at, after) {
			return i
		}
		changes := func(k envelope.Key) bool {
			return slices.Contains(before, k) != slices.Contains(at, k) || slices.Contains(at, k) != slices.Contains(after, k)
		}
		if fallback < 0 && !slices.ContainsFunc(current, changes) {
			fallback = i
		}
	}
	return fallback
}

func sameOwners(a, b *rootMeta) bool {
	x, y := rootRole(a, metadata.ROOT), rootRole(b, metadata.ROOT)
	return x.Threshold == y.Threshold && sameKeys(x.Keys, y.Keys)
}

// rootAt returns the root with the given version or, if that is omitted, the one before it.
func (p *parts) rootAt(version int64) *rootMeta {
	i, found := slices.BinarySearchFunc(p.roots, version, func(r *rootMeta, v int64) int { return int(r.Signed.Version - v) })
	if !found {
		i--
	}
	return p.roots[i]
}

// omissions returns the digest of the list of omitted versions, or nil if there are none.
func (p *parts) omissions() any {
	var omitted []int64
	for i, r := range p.roots[1:] {
		for version := p.roots[i].Signed.Version + 1; version < r.Signed.Version; version++ {
			omitted = append(omitted, version)
		}
	}
	if omitted == nil {
		return nil
	}
	return manifest.Sum(canonical.Encode(omitted)).String()
}

// checkChain checks that p, which was encoded in the given format, omits the roots that it should.
func (p *parts) checkChain(format uint) error {
	if format < p.chainFormat() || len(p.roots) > MaxRoots {
		return fmt.Errorf("%w: invalid format (%d) or number of roots (%d)", ErrMalformed, format, len(p.roots))
	}
	if want := p.omissions(); want != nil && p.root().Signed.UnrecognizedFields[omittedField] != want {
		return fmt.Errorf("%w: the owners have not signed the omission of these roots", ErrMalformed)
	}
	return nil
}

// chainFormat returns the lowest format that can hold p.
func (p *parts) chainFormat() uint {
	if int64(len(p.roots)) < p.root().Signed.Version {
		return ShortenedFormat
	}
	return Format
}

// RootsSince returns the number of roots that were signed from t on, without the first root and omitted
// ones. It also returns t, or the signing time of the first root if that is later.
func (s *Set) RootsSince(t time.Time) (n int, since time.Time) {
	n = lists.Count(s.rootDates[1:], func(at time.Time) bool { return !at.Before(t) })
	return n, later(t, s.rootDates[0])
}

// RootCapacity estimates the root version after which the bundle needs ShortenedFormat.
func (s *Set) RootCapacity() int {
	return min(MaxRoots, len(s.bundle.Roots)+(maxChainBytes-chainBytes(s.bundle))/len(s.newestRoot()))
}

// OwnerChanges returns the number of all changes of owners, and of those from t on. Their roots cannot be
// omitted. limit estimates how many fit into the bundle, which is fewer if the roots are large.
func (s *Set) OwnerChanges(t time.Time) (all, recent, limit int) {
	recent = lists.Count(s.ownerDates, func(at time.Time) bool { return !at.Before(t) })
	return len(s.ownerDates), recent, min(maxOwnerChanges, maxChainBytes/len(s.newestRoot())-recentRoots)
}
