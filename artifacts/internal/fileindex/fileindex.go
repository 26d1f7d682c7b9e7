// Package fileindex recognizes the unchanged parts of a directory tree without reading its files, as
// git's index does.
//
// An Index pairs the manifest of a tree with a stamp of each entry. The stamp covers the inode number
// and the change time (ctime). The kernel sets that time at every change of a file's content, mode, owner
// or links, and a program cannot set it back. Stamps are compared only for equality, so a wrong clock
// does no harm. They do not reveal data that the disk has corrupted, and not every write through a shared
// mapping; see "Shortcuts" in artifacts/DESIGN.md.
package fileindex

import (
	"cmp"
	"encoding/binary"
	"os"
	"sort"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// A Stamp identifies one state of a file. The zero Stamp matches no state.
type Stamp uint64

// StampOf returns the stamp of a file. It is zero if the file system keeps only whole seconds, because a
// second change could then leave the time as it is.
func StampOf(st *unix.Stat_t) Stamp {
	if st.Ctim.Nsec == 0 {
		return 0
	}
	return hashOf(st.Ino, uint64(st.Ctim.Nano()), uint64(st.Mtim.Nano()), uint64(st.Size))
}

// With returns the stamp of content that also depends on another file. It is zero if either stamp is.
func (s Stamp) With(other Stamp) Stamp {
	if s == 0 || other == 0 {
		return 0
	}
	return hashOf(uint64(s), uint64(other))
}

func hashOf(numbers ...uint64) Stamp {
	b := make([]byte, 0, 32)
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	sum := manifest.Sum(b)
	return Stamp(binary.BigEndian.Uint64(sum[:]))
}

const (
	format   = 1
	maxBytes = manifest.MaxBytes + 9*manifest.MaxEntries + 1024
)

// An Index states that each file with its stamp has the content that Manifest describes. Its file holds
// the canonical encoding, followed by the SHA-256 of that encoding.
type Index struct {
	Format   uint               `cbor:"0,keyasint"`
	Manifest *manifest.Manifest `cbor:"1,keyasint"`
	Stamps   []Stamp            `cbor:"2,keyasint"` // indexed like Manifest.Entries
	// Hashed is the Unix time at which all files were last read, and Boot the machine's boot ID then.
	Hashed int64  `cbor:"3,keyasint"`
	Boot   string `cbor:"4,keyasint"`
}

// MaxAge limits how long an index replaces reading the files, because a disk can corrupt data at any time.
const MaxAge = 7 * 24 * time.Hour

// BootID identifies the running system, or is empty.
var BootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // an index without it has expired
	return string(id)
})

// Expired reports whether all files must be read again: after MaxAge, and after a reboot, because a power
// cut can keep a change of a file and lose its new change time.
func (x *Index) Expired() bool {
	return x.Boot == "" || x.Boot != BootID() || time.Since(time.Unix(x.Hashed, 0)).Abs() >= MaxAge
}

// Load returns the index at path, or nil if there is no valid one. The caller then reads all files.
func Load(path string) *Index {
	data, err := os.ReadFile(path)
	end := len(data) - manifest.DigestBytes
	if err != nil || end < 0 || manifest.Sum(data[:end]) != manifest.Digest(data[end:]) {
		return nil
	}
	var x Index
	if canonical.DecodeFormat(data[:end], maxBytes, "file index", format, &x) != nil || x.Manifest == nil || len(x.Stamps) != len(x.Manifest.Entries) {
		return nil
	}
	touched := loadRestamps(path)
	for e, s := range x.Stamps {
		x.Stamps[e] = cmp.Or(touched[s], s)
	}
	return &x
}

// Save replaces the file at path with x.
func (x Index) Save(path string) error {
	if err := os.RemoveAll(path + restampSuffix); err != nil {
		return err
	}
	x.Format = format
	data := canonical.Encode(x)
	sum := manifest.Sum(data)
	return durable.WriteFile(path, append(data, sum[:]...), 0o600)
}

// Unchanged holds the parts of a tree that an Index still describes.
type Unchanged struct {
	// Entries marks the unchanged entries of the tree.
	Entries manifest.Bitmap

	old    *manifest.Manifest
	layout *manifest.Layout
	runs   []run // ascending
}

// A run is a range of the tree's stream that also occurs in the indexed stream, at from+shift.
type run struct{ from, to, shift int64 }

// Compare finds the unchanged parts of a tree with the given sorted entries and their current stamps.
func (x *Index) Compare(entries []manifest.Entry, stamps []Stamp) *Unchanged {
	u := &Unchanged{old: x.Manifest, layout: manifest.NewLayout(x.Manifest)}
	old, o := x.Manifest.Entries, 0
	var at, oldAt int64
	for e, entry := range entries {
		for ; o < len(old) && old[o].Path < entry.Path; o++ {
			oldAt += int64(old[o].Bytes)
		}
		end := at + int64(entry.Bytes)
		if o < len(old) && old[o] == entry && stamps[e] != 0 && stamps[e] == x.Stamps[o] {
			u.Entries = u.Entries.With(e)
			if k := len(u.runs) - 1; k >= 0 && u.runs[k].to == at && u.runs[k].shift == oldAt-at {
				u.runs[k].to = end
			} else if end > at {
				u.runs = append(u.runs, run{at, end, oldAt - at})
			}
		}
		at = end
	}
	return u
}

// ChunkAt returns the indexed chunk that starts at an offset of the tree's stream. The result after is the
// number of unchanged bytes that follow the chunk. It is negative if there is no such chunk, or if a
// part of it has changed.
func (u *Unchanged) ChunkAt(offset int64) (c manifest.Chunk, after int64) {
	k := sort.Search(len(u.runs), func(k int) bool { return u.runs[k].to > offset })
	if k == len(u.runs) || u.runs[k].from > offset {
		return c, -1
	}
	r := u.runs[k]
	n, found := sort.Find(len(u.old.Chunks), func(n int) int { return cmp.Compare(offset+r.shift, u.layout.Offset(n)) })
	if !found {
		return c, -1
	}
	return u.old.Chunks[n], r.to - offset - int64(u.old.Chunks[n].Bytes)
}
