package store

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A ChunkCheck verifies chunks of a pool, and remembers their files' stamps between processes. It reads a
// chunk again if its file has changed, after a reboot, and in each new week. It is safe for concurrent use.
//
// Its file is a list of tokens of 8 bytes. Each is a hash of a chunk's digest, its file's stamp, the boot
// and the week. A damaged list therefore only causes more reads.
type ChunkCheck struct {
	pool   Pool
	path   string
	period []byte          // the boot and the week
	known  map[uint64]bool // the tokens in the file

	mu   sync.Mutex      // guards next
	next map[uint64]bool // the tokens to save
}

// NewChunkCheck returns a ChunkCheck that remembers stamps in the file at path, which need not exist.
func (p Pool) NewChunkCheck(path string) *ChunkCheck {
	week := time.Now().Unix() / int64(fileindex.MaxAge/time.Second)
	k := &ChunkCheck{pool: p, path: path, period: fmt.Append(nil, fileindex.BootID(), week), known: map[uint64]bool{}, next: map[uint64]bool{}}
	data, _ := os.ReadFile(path) // without it, all chunks are read
	for ; len(data) >= 8; data = data[8:] {
		k.known[binary.BigEndian.Uint64(data)] = true
	}
	return k
}

// Intact is like Pool.Intact. If reread is set, it ignores the remembered stamp.
func (k *ChunkCheck) Intact(c manifest.Chunk, reread bool) bool {
	s, err := statAt(unix.AT_FDCWD, k.pool.path(c.Digest.String()))
	if err != nil {
		return false
	}
	sum := manifest.Sum(binary.BigEndian.AppendUint64(slices.Concat(c.Digest[:], k.period), uint64(s.stamp)))
	token, reliable := binary.BigEndian.Uint64(sum[:]), s.stamp != 0 && s.hasSettled()
	if (reread || !k.known[token]) && !k.pool.Intact(c) {
		return false
	}
	if reliable {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.next[token] = true
	}
	return true
}

// Save replaces the file with the stamps of the chunks that were found intact. It must not overlap with
// calls of Intact.
func (k *ChunkCheck) Save() error {
	if maps.Equal(k.known, k.next) {
		return nil
	}
	var data []byte
	for _, token := range slices.Sorted(maps.Keys(k.next)) {
		data = binary.BigEndian.AppendUint64(data, token)
	}
	if err := os.MkdirAll(filepath.Dir(k.path), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(k.path, data, 0o600)
}
