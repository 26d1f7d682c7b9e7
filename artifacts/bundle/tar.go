package bundle

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

const (
	// whiteout is the name prefix with which a layer deletes a file from lower layers. opaque
	// deletes the contents of its directory (OCI image specification, "Whiteouts").
	whiteout = ".wh."
	opaque   = ".wh..wh..opq"

	// maxArchivePath and maxArchiveEntries bound the work of listing an archive. They exceed the
	// limits of an image, because a later layer may delete what an earlier layer added.
	maxArchivePath    = 4 * manifest.MaxPathBytes
	maxArchiveEntries = 4 * manifest.MaxEntries
)

// A layer holds the entries of one archive.
type layer struct {
	names      map[string]*archiveEntry
	whiteouts  []string // paths to delete recursively from lower layers
	opaqueDirs []string // directories whose contents to delete from lower layers
	from       *archiveSource
	faults     *faults // names that cannot be in an image
}

// readTar lists the entries of a tar file. If the map named below is not nil, the tar file is a
// layer of a container image, and the map holds the entries of the lower layers. Such a layer may
// contain whiteout files, and hard links to files in lower layers.
func (l *layer) readTar(r *io.SectionReader, below map[string]*archiveEntry) error {
	at := io.NewSectionReader(r, 0, r.Size()) // a Seeker, so that tar skips file contents
	end := int64(0)                           // end offset of the last entry
	for tr, entries := tar.NewReader(at), 1; ; entries++ {
		h, err := tr.Next()
		if err == io.EOF && below == nil {
			return checkTarEnd(r, end)
		}
		if err == io.EOF { // a layer's digest already detects truncation
			return nil
		}
		if err != nil {
			return fmt.Errorf("invalid or truncated tar file: %w", err)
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
		case isSparse(h) && h.Size > maxSpool: // fail before reading all the zeros
			return fmt.Errorf("%q: %w", h.Name, errSpool)
		case isSparse(h):
			if body, err = l.from.spoolAll(tr); err != nil {
				return fmt.Errorf("%q: %w", h.Name, err)
			}
			if end, err = at.Seek(0, io.SeekCurrent); err != nil {
				return err
			}
		case h.Typeflag == tar.TypeReg: // other types may have a size but have no content
			end += h.Size
		}
		l.add(h, body, below)
	}
}

// isSparse reports whether h describes a sparse file.
func isSparse(h *tar.Header) bool {
	for k := range h.PAXRecords {
		if strings.HasPrefix(k, "GNU.sparse.") {
			return true
		}
	}
	return h.Typeflag == tar.TypeGNUSparse
}

// tarBlock is the block size of tar files, in bytes.
const tarBlock = 512

// checkTarEnd checks for the zero block that must follow the last entry of a tar file. The
// parameter end is the offset at which that entry ends. The check is needed because archive/tar
// does not report a file that was truncated between two entries.
func checkTarEnd(r io.ReaderAt, end int64) error {
	var block [tarBlock]byte
	n, err := r.ReadAt(block[:], (end+tarBlock-1)/tarBlock*tarBlock)
	if err != nil && err != io.EOF {
		return err
	}
	if n < len(block) || block != [tarBlock]byte{} {
		return errors.New("truncated tar file: the end marker is missing; copy or create the archive again")
	}
	return nil
}

// add records one tar entry, whose content is body.
func (l *layer) add(h *tar.Header, body *io.SectionReader, below map[string]*archiveEntry) {
	name, ok := l.name(h.Name)
	if !ok {
		return
	}
	dir, base := path.Split(name)
	dir = strings.TrimSuffix(dir, "/")
	if below != nil {
		// Whiteouts refer to lower layers, so resolve links only there. When a layer replaces a
		// directory with a link, umoci still lists the deleted contents under the link's name.
		switch {
		case base == opaque:
			l.opaqueDirs = append(l.opaqueDirs, path.Join(".", resolve(dir, nil, below)))
			return
		case strings.HasPrefix(base, whiteout):
			l.whiteouts = append(l.whiteouts, path.Join(resolve(dir, nil, below), strings.TrimPrefix(base, whiteout)))
			return
		}
	}
	name = path.Join(resolve(dir, l.names, below), base)
	p := &archiveEntry{mode: h.FileInfo().Mode(), capability: h.PAXRecords[capabilityRecord], owner: h.Uid, modified: h.ModTime}
	switch h.Typeflag {
	case tar.TypeReg, tar.TypeGNUSparse:
		p.bytes = body
	case tar.TypeLink:
		to, ok := l.name(h.Linkname)
		if !ok {
			return
		}
		// Like link(2), follow links in the directory part but not in the last component.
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
		l.faults.add(unsupportedType, name, fmt.Sprintf("(%q)", h.Typeflag))
		return
	}
	l.names[name] = p
}

// checkTarget reports whether a link's target is short enough to resolve. If the target is too
// long, it also records a fault.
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
		l.faults.add(escapesArchive, name, "")
		return "", false
	}
	clean = strings.TrimPrefix(path.Clean("/"+name), "/")
	return clean, clean != ""
}

// maxLinks bounds the links followed while resolving one path.
const maxLinks = 40

// resolve resolves the links in a directory path within the image, using the layer and the layers
// below. Components that cannot be resolved stay unchanged.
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
		rest = strings.Trim(path.Join(resolveInRoot(done, p.target), rest), "/")
		done = ""
	}
	return done
}

// resolveInRoot returns the path that a link in dir points to, treating the image as the root
// directory. As in a chroot, ".." at the root stays at the root.
func resolveInRoot(dir, target string) string {
	if path.IsAbs(target) {
		dir = ""
	}
	return strings.TrimPrefix(path.Clean("/"+path.Join(dir, target)), "/")
}

// applyTo applies the changes of layer l to the given map, which holds the entries of the lower
// layers.
func (l *layer) applyTo(below map[string]*archiveEntry) {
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
	for _, p := range l.whiteouts {
		drop(p, true)
	}
	for _, p := range l.opaqueDirs {
		drop(p, false)
	}
	for name, p := range l.names {
		if old := below[name]; old != nil && old.mode.IsDir() && !p.mode.IsDir() {
			drop(name, false)
		}
	}
	maps.Copy(below, l.names)
}
