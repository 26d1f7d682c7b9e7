package inventory

import (
	"sync"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// References counts the readers of cached images, so that an image is not removed while it is read.
// The zero value is ready to use. It is safe for concurrent use.
type References struct {
	mu     sync.Mutex // guards counts
	counts map[manifest.Digest]int
}

// Hold protects an image from removal until the returned function is called. That function must be
// called only once.
func (l *References) Hold(d manifest.Digest) (done func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts == nil {
		l.counts = map[manifest.Digest]int{}
	}
	l.counts[d]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.counts[d]--; l.counts[d] == 0 {
			delete(l.counts, d)
		}
	}
}

// RemoveIfUnused calls the function remove if the image has no readers, and blocks new readers
// until that function returns. The result ok reports whether the function was called.
func (l *References) RemoveIfUnused(d manifest.Digest, remove func() error) (ok bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts[d] > 0 {
		return false, nil
	}
	return true, remove()
}

// InUse reports whether an image has readers.
func (l *References) InUse(d manifest.Digest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts[d] > 0
}
