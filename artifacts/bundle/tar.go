package bundle

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// whiteout before a name in a layer takes the name away from the layers below;
	// opaque takes all in its directory (OCI image specification, "Whiteouts").
	whiteout = ".wh."
	opaque   = ".wh..wh..opq"

	// maxArchivePath and maxArchiveEntries bound the work of listing an archive. They exceed the
	// limits of an image, because a later layer may delete what an earlier layer added.
	maxArchivePath    = 4 * manifest.MaxPathBytes
	maxArchiveEntries = 4 * manifest.MaxEntries
)

// A layer is what one archive says.
type layer struct {
	names  map[string]*archiveEntry
	gone   []string // names, and all below them, that are taken from the layers below
	clear  []string // directories of which all is taken from the layers below
	from   *archiveSource
	faults *faults // names that cannot be in an image
}

// readTar lists the names in a tar file. With below, which is what lies under it, it
// is a layer of a container image: with whiteouts, and hard links to what is below.
func (l *layer) readTar(r *io.SectionReader, below map[string]*archiveEntry) error {
	at := io.NewSectionReader(r, 0, r.Size()) // a Seeker: contents are passed over
	end := int64(0)                           // of what was read
	for tr, entries := tar.NewReader(at), 1; ; entries++ {
		h, err := tr.Next()
		if err == io.EOF && below == nil {
			return ended(r, end)
		}
		if err == io.EOF { // of a layer the digest says whether it is whole
			return nil
		}
		if err != nil {
			return fmt.Errorf("it is no whole tar file: %w", err)
		}
		if entries > maxArchiveEntries {
			return errNames
		}
		offset, err := at.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		end = offset
		if h.Typeflag == tar.TypeXGlobalHeader { // git archive writes one
			continue
		}
		body := io.NewSectionReader(r, offset, h.Size)
		switch {
		case isSparse(h) && h.Size > maxSpool: // all zeros would be read before that shows
			return fmt.Errorf("%q: %w", h.Name, errSpool)
		case isSparse(h):
			if body, err = l.from.keep(tr); err != nil {
				return fmt.Errorf("%q: %w", h.Name, err)
			}
			if end, err = at.Seek(0, io.SeekCurrent); err != nil {
				return err
			}
		case h.Typeflag == tar.TypeReg: // others have a size at most, and no bytes
			end += h.Size
		}
		l.add(h, body, below)
	}
}

// isSparse reports whether holes are left out of the bytes of a file.
func isSparse(h *tar.Header) bool {
	for k := range h.PAXRecords {
		if strings.HasPrefix(k, "GNU.sparse.") {
			return true
		}
	}
	return h.Typeflag == tar.TypeGNUSparse
}

// tarBlock is what all in a tar file is a multiple of, in bytes.
const tarBlock = 512

// ended looks for the block of zeros that ends a tar file whose last name ends at end:
// one that was cut off between two names has none, and is read without complaint.
func ended(r io.ReaderAt, end int64) error {
	var block [tarBlock]byte
	n, err := r.ReadAt(block[:], (end+tarBlock-1)/tarBlock*tarBlock)
	if err != nil && err != io.EOF {
		return err
	}
	if n < len(block) || block != [tarBlock]byte{} {
		return errors.New("it is no whole tar file: its end is missing; copy or pack it again")
	}
	return nil
}

// add takes in one name, whose bytes are body.
func (l *layer) add(h *tar.Header, body *io.SectionReader, below map[string]*archiveEntry) {
	name, ok := l.name(h.Name)
	if !ok {
		return
	}
	dir, base := path.Split(name)
	dir = strings.TrimSuffix(dir, "/")
	if below != nil {
		// What is taken away lies below, behind links that stand there: where the layer
		// puts a link in place of a directory, umoci names what was in it through the link.
		switch {
		case base == opaque:
			l.clear = append(l.clear, path.Join(".", resolve(dir, nil, below)))
			return
		case strings.HasPrefix(base, whiteout):
			l.gone = append(l.gone, path.Join(resolve(dir, nil, below), strings.TrimPrefix(base, whiteout)))
			return
		}
	}
	name = path.Join(resolve(dir, l.names, below), base)
	p := &archiveEntry{mode: h.FileInfo().Mode(), capability: h.PAXRecords[capabilityRecord], owner: h.Uid}
	switch h.Typeflag {
	case tar.TypeReg, tar.TypeGNUSparse:
		p.bytes = body
	case tar.TypeLink:
		to, ok := l.name(h.Linkname)
		if !ok {
			return
		}
		// As link(2) does: links on the way are followed, one at the end is itself linked.
		dir, base := path.Split(to)
		to = path.Join(resolve(strings.TrimSuffix(dir, "/"), l.names, below), base)
		old := l.names[to]
		if old == nil {
			old = below[to]
		}
		if old == nil || old.mode.IsDir() {
			l.faults.add(hardLink, name, "=> "+h.Linkname)
			return
		}
		p = old
	case tar.TypeSymlink:
		if !l.checkTarget(name, h.Linkname) {
			return
		}
		p.target = h.Linkname
	case tar.TypeDir, tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
	default:
		l.faults.add(strange, name, fmt.Sprintf("(%q)", h.Typeflag))
		return
	}
	l.names[name] = p
}

// checkTarget reports whether a link's target is short enough to resolve, or records a fault.
func (l *layer) checkTarget(name, target string) bool {
	if len(target) > maxArchivePath {
		l.faults.link(linkBad, name, target)
		return false
	}
	return true
}

// name converts a name in an archive to a path in the image. ok is false for the image's root,
// and for a name that is too long or leads out of the image.
func (l *layer) name(name string) (clean string, ok bool) {
	if len(name) > maxArchivePath {
		l.faults.add(badName, name, "")
		return "", false
	}
	if slices.Contains(strings.Split(name, "/"), "..") {
		l.faults.add(climbsOut, name, "")
		return "", false
	}
	clean = strings.TrimPrefix(path.Clean("/"+name), "/")
	return clean, clean != ""
}

// maxLinks bounds the links on the way to a directory.
const maxLinks = 40

// resolve follows the links in the path of a directory, as they stand in the layer or
// below, within the image. What cannot be followed stays as it is.
func resolve(dir string, layer, below map[string]*archiveEntry) string {
	done, rest := "", dir
	for links := 0; rest != ""; {
		if len(done) > manifest.MaxPathBytes { // no image can hold it
			return path.Join(done, rest)
		}
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		next := path.Join(done, part)
		p := layer[next]
		if p == nil {
			p = below[next]
		}
		if p == nil || p.mode&fs.ModeSymlink == 0 || links == maxLinks {
			done = next
			continue
		}
		links++
		rest = strings.Trim(path.Join(inside(done, p.target), rest), "/")
		done = ""
	}
	return done
}

// inside is where a link in the directory dir leads, in an image that is all there is:
// above it is nothing.
func inside(dir, target string) string {
	if path.IsAbs(target) {
		dir = ""
	}
	return strings.TrimPrefix(path.Clean("/"+path.Join(dir, target)), "/")
}

// over puts l over what is below it.
func (l *layer) over(below map[string]*archiveEntry) {
	drop := func(dir string, self bool) {
		if self {
			delete(below, dir)
		}
		for p := range below {
			if dir == "." || strings.HasPrefix(p, dir+"/") {
				delete(below, p)
			}
		}
	}
	for _, p := range l.gone {
		drop(p, true)
	}
	for _, p := range l.clear {
		drop(p, false)
	}
	for name, p := range l.names {
		if old := below[name]; old != nil && old.mode.IsDir() && !p.mode.IsDir() {
			drop(name, false)
		}
	}
	for name, p := range l.names {
		below[name] = p
	}
}
