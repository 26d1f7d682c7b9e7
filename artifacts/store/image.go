package store

import (
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// Manifest returns the image's manifest. The caller must not modify it.
func (i *Image) Manifest() *manifest.Manifest { return i.manifest }

// Digest returns the digest of the manifest, which identifies the image. It is computed once.
func (i *Image) Digest() manifest.Digest { return i.digest }

// Dir returns Config.Dir.
func (i *Image) Dir() string { return i.t.dir }

// ReadChunk reads and verifies chunk n. It uses buf if buf is large enough. It returns ErrNotHeld
// if the chunk is missing.
//
// ReadChunk never returns corrupt data. If verification fails, it marks the chunk as missing and
// the image as unsealed, and returns ErrDamaged. Other errors, such as running out of file
// descriptors, change no state.
func (i *Image) ReadChunk(n int, buf []byte) ([]byte, error) {
	if err := i.acquire(); err != nil {
		return nil, err
	}
	defer i.release()
	if !i.HasChunk(n) {
		return nil, fmt.Errorf("%w: chunk %d", ErrNotHeld, n)
	}
	data, err := i.load(n, buf)
	if errors.Is(err, ErrDamaged) {
		i.dropChunk(n, err)
	}
	return data, err
}

// dropChunk marks a corrupt chunk as missing. If the image was sealed, dropChunk marks it as
// unsealed and writes the journal immediately. Otherwise the image would count as sealed again
// after a restart.
func (i *Image) dropChunk(n int, cause error) {
	i.mu.Lock()
	dropped := i.heldChunks.drop(n)
	broken := i.sealed
	i.sealed = false
	i.unsaved = i.unsaved || dropped || broken
	i.mu.Unlock()
	if dropped {
		i.log.Warn("chunk damaged", "chunk", n, "path", i.t.dir, "err", cause)
	}
	if i.distrustIndex(); i.pooled {
		i.discard(n)
	}
	if broken && !i.readOnly {
		if err := i.flush(); err != nil {
			i.log.Error("cannot record the damage in the journal; after a restart, the image appears intact until it is read", "path", i.t.dir, "err", err)
		}
	}
}

// CopyFrom copies missing chunks from the image old, which is typically the installed image. A
// chunk may be at any position in old. Each chunk is verified, and chunks that are corrupt in old
// are skipped. CopyFrom returns the number and the total size of the copied chunks, even if it
// fails.
//
// An image may copy from itself, which fills in chunks that occur more than once. If the file
// system supports reflinks, unchanged files share their blocks with old instead of being copied.
// Close aborts the copy.
func (i *Image) CopyFrom(old *Image) (chunks int, bytes int64, err error) {
	if err := i.acquire(); err != nil {
		return 0, 0, err
	}
	defer i.release()
	places := map[manifest.Digest][]int{}
	for n := range i.m.Chunks {
		if !i.HasChunk(n) {
			places[i.m.Chunks[n].Digest] = nil
		}
	}
	for k := range old.m.Chunks {
		if d := old.m.Chunks[k].Digest; old.HasChunk(k) {
			if from, wanted := places[d]; wanted {
				places[d] = append(from, k)
			}
		}
	}
	buf := make([]byte, manifest.MaxChunkBytes)
	cloned := i.cloneFiles(old)
	for n := range i.m.Chunks {
		from := places[i.m.Chunks[n].Digest]
		if len(from) == 0 || i.HasChunk(n) {
			continue
		}
		if i.adopt(n, cloned, buf) {
			chunks++
			bytes += int64(i.m.Chunks[n].Bytes)
			continue
		}
		data, err := readAny(old, from, buf)
		if errors.Is(err, ErrDamaged) || errors.Is(err, ErrNotHeld) {
			continue
		}
		if err == nil {
			err = i.WriteChunk(n, data)
		}
		if err != nil {
			return chunks, bytes, fmt.Errorf("copy from installed image: %w", err)
		}
		chunks++
		bytes += int64(len(data))
	}
	return chunks, bytes, nil
}

// readAny takes the numbers of identical chunks in the image old, and returns the content of the
// first intact one.
func readAny(old *Image, equal []int, buf []byte) (data []byte, err error) {
	for _, k := range equal {
		data, err = old.ReadChunk(k, buf)
		if err == nil || !(errors.Is(err, ErrDamaged) || errors.Is(err, ErrNotHeld)) {
			return data, err
		}
	}
	return nil, err
}
