package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/internal/fileindex"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// maxLinkSteps bounds the links that are followed, as the kernel does.
const maxLinkSteps = 40

// TouchChanged sets the modification time of each entry that differs from the image old to the present. Call it
// when this image replaces old, because programs such as make compare a file's time with that of a result
// from old. A directory differs if its list of names does. If old is nil, all entries differ.
//
// It changes only times, and does so even for an image that is open read-only.
func (i *Image) TouchChanged(ctx context.Context, old *Image) error {
	if err := i.acquire(); err != nil {
		return err
	}
	defer i.release()
	before := &contents{m: &manifest.Manifest{}}
	if old != nil && old.acquire() == nil { // the slot of a closed image is being overwritten
		defer old.release()
		before = &old.contents
	}
	changed, err := i.changedSince(ctx, before)
	if err == nil {
		err = i.touch(changed)
	}
	if err != nil {
		return fmt.Errorf("set the times of the changed files: %w", err)
	}
	return nil
}

// changedSince returns the paths whose content a program would find different from that in old.
func (b *contents) changedSince(ctx context.Context, old *contents) (map[string]bool, error) {
	changed := map[string]bool{}
	for e, entry := range b.m.Entries {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		switch o := old.find(entry.Path); {
		case o < 0:
			changed[entry.Path], changed[path.Dir(entry.Path)] = true, true
		case old.m.Entries[o] != entry || !b.sameBytes(e, old, o):
			changed[entry.Path] = true
		}
	}
	for _, entry := range old.m.Entries {
		if b.find(entry.Path) < 0 {
			changed[path.Dir(entry.Path)] = true
		}
	}
	for _, entry := range b.m.Entries {
		if entry.Kind == manifest.Link && changed[entry.Path] {
			b.markTarget(entry.Path, changed)
		}
	}
	return changed, nil
}

// markTarget marks all that a program reaches through a changed link, because stat returns the target's time.
func (b *contents) markTarget(link string, changed map[string]bool) {
	target := link
	for range maxLinkSteps {
		e := b.find(target)
		if e < 0 || b.m.Entries[e].Kind != manifest.Link {
			break
		}
		target = path.Join(path.Dir(target), b.m.Entries[e].Target)
	}
	changed[target] = true
	first, _ := b.search(target + "/")
	end, _ := b.search(target + "0") // the character after the slash
	for _, below := range b.m.Entries[first:end] {
		changed[below.Path] = true
	}
}

// sameBytes reports whether entry e has the content of entry o in old, which has the same size. It reads only
// the parts that do not lie at the same place in equal chunks. An unreadable part counts as different.
func (b *contents) sameBytes(e int, old *contents, o int) bool {
	size, p := int64(b.m.Entries[e].Bytes), b.m.Entries[e].Path
	n, end := b.chunksOf(e)
	k, oldEnd := old.chunksOf(o)
	for ; n < end; n++ {
		at := b.layout.Offset(n) - b.starts[e] // negative if the chunk starts in an earlier file
		for k < oldEnd && old.layout.Offset(k)-old.starts[o] < at {
			k++
		}
		if k < oldEnd && old.layout.Offset(k)-old.starts[o] == at && old.m.Chunks[k] == b.m.Chunks[n] {
			continue
		}
		from := max(at, 0)
		ours := make([]byte, min(at+int64(b.m.Chunks[n].Bytes), size)-from)
		theirs := make([]byte, len(ours))
		if b.t.readAt(p, ours, from) != nil || old.t.readAt(p, theirs, from) != nil || !bytes.Equal(ours, theirs) {
			return false
		}
	}
	return true
}

// touch sets the times of the given paths. A path keeps a valid stamp in the index only if it had one.
func (i *Image) touch(paths map[string]bool) error {
	t, done := i.t.withDirCache()
	defer done()
	err := t.scanMounts()
	if paths["."] {
		err = errors.Join(err, t.touch("."))
	}
	stamps := map[fileindex.Stamp]fileindex.Stamp{}
	for _, entry := range i.m.Entries {
		if !paths[entry.Path] || t.mountOver(entry.Path) != "" {
			continue
		}
		was, _ := t.stat(entry.Path) // touch reports the error
		if failed := t.touch(entry.Path); err == nil {
			err = failed
		}
		now, _ := t.stat(entry.Path) // a zero stamp matches no file
		stamps[was.stamp] = now.stamp
	}
	if i.index == "" || len(stamps) == 0 {
		return err
	}
	return errors.Join(err, fileindex.Restamp(i.index, stamps))
}

// touch sets the access and modification times of p to the present.
func (t *tree) touch(p string) error {
	return t.at("touch", p, func(dir int, base string) error {
		return unix.UtimesNanoAt(dir, base, nil, unix.AT_SYMLINK_NOFOLLOW)
	})
}
