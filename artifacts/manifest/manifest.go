// Package manifest defines images and releases: the bytes that a robot should have, split into
// parts that can be verified individually.
//
// An image is a tree of files, directories and symbolic links. A single file is a tree with one
// entry. The image's stream is the concatenation of its files, in the order of the entries.
// Content-defined chunking splits the stream into chunks, the unit of verification, deduplication
// and resumption. Consecutive chunks form pieces, the unit of requests, availability and
// scheduling. A Manifest lists the entries and chunks, and a signed Release contains its digest.
// The signature therefore covers every byte, name, mode and link target of the image.
//
// The package only defines data and does no I/O.
package manifest

import (
	"errors"
	"fmt"
	"path"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/lists"
)

const (
	// Format is the manifest format of nearly all images, and every robot can read it.
	// BackslashFormat is for images with a backslash in a path or link target, as in systemd unit
	// names. This build reads and writes both.
	Format, BackslashFormat = 1, 2
	// MaxBytes bounds an encoded manifest. It is enough for an image of about 60 GiB.
	MaxBytes = 64 << 20

	// MinChunkBytes, AverageChunkBytes and MaxChunkBytes are the parameters of content-defined
	// chunking. Readers enforce only the maximum.
	MinChunkBytes     = 16 << 10
	AverageChunkBytes = 64 << 10
	MaxChunkBytes     = 256 << 10

	// MinPieceBytes and MaxPieceBytes bound the size of a piece. Pieces are small enough to forward
	// quickly, and large enough that a have-bitmap fits in 512 bytes for images up to 16 GiB.
	MinPieceBytes = 128 << 10
	MaxPieceBytes = 4 << 20
	// TargetPieces is the number of pieces in an image, as far as those bounds allow.
	TargetPieces = 512
	// MaxPieces bounds the pieces of one image, so that a have-bitmap fits in 2 KiB. With pieces of
	// MaxPieceBytes, that is 64 GiB.
	MaxPieces = 1 << 14
	// MaxPieceChunks bounds the chunks of one piece, so that their bitmap also fits in 2 KiB.
	// Chunks of MinChunkBytes reach only 1/64 of this limit.
	MaxPieceChunks = 1 << 14

	// MaxPathBytes bounds the path of an entry and the target of a link.
	MaxPathBytes = 1024
	// MaxNameBytes bounds each component of a path, as file systems do.
	MaxNameBytes = 255
	// MaxEntries bounds the entries of one image.
	MaxEntries = 1 << 18
)

// ErrInvalid is wrapped by every error from Manifest.Check.
var ErrInvalid = errors.New("manifest: invalid")

// A Chunk is a contiguous range of the image's stream.
type Chunk struct {
	_      struct{} `cbor:",toarray"`
	Digest Digest   // of the uncompressed bytes
	Bytes  uint32   // length, 1 to MaxChunkBytes
}

// Kind is the file type of an Entry.
type Kind uint8

// The kinds of entries. There are no others, so an image cannot contain devices or sockets.
const (
	File Kind = 1
	Dir  Kind = 2
	Link Kind = 3
)

// An Entry is a file, directory or link in the image.
type Entry struct {
	_ struct{} `cbor:",toarray"`
	// Path is relative, slash-separated and clean. Entries are sorted bytewise by path, so each
	// directory precedes its contents.
	Path string
	Kind Kind
	// Mode holds the permission bits, a subset of 0o755. Write access for others, set-id and sticky
	// bits are not allowed. It is zero for a link.
	Mode uint16
	// Bytes is the size of a file, and zero for other kinds.
	Bytes uint64
	// Target is the target of a link. It is relative, clean and inside the tree.
	Target string
}

// A Manifest describes an image. The zero value is not valid; see Check.
type Manifest struct {
	Format uint `cbor:"0,keyasint"` // equals FormatOf(Entries)
	// PieceBytes is the target size of a piece; see Pieces.
	PieceBytes uint32 `cbor:"1,keyasint"`
	// Entries is the tree, sorted by path.
	Entries []Entry `cbor:"2,keyasint"`
	// Chunks covers the stream without gaps, in order.
	Chunks []Chunk `cbor:"3,keyasint"`
}

// A Piece is a sequence of consecutive chunks that is requested and announced as a unit.
type Piece struct {
	First, Count int   // chunks First to First+Count-1
	Offset       int64 // offset of its first byte in the stream
	Bytes        int64
}

// An Extent is the part of a chunk that lies in one file.
type Extent struct {
	Entry  int   // index in Manifest.Entries
	Offset int64 // in that file
	Bytes  int64
}

// PieceBytesFor returns the piece size for an image of the given size: clamp(size/512, 128 KiB, 4
// MiB). An image of up to 64 GiB then has at most MaxPieces pieces.
func PieceBytesFor(size int64) uint32 {
	return uint32(min(max(size/TargetPieces, MinPieceBytes), MaxPieceBytes))
}

// Encode returns the encoded manifest, whose Sum is its digest.
func (m *Manifest) Encode() []byte { return canonical.Encode(m) }

// Digest returns the digest that identifies the image.
func (m *Manifest) Digest() Digest { return Sum(m.Encode()) }

// Decode parses and checks a manifest. Untrusted bytes must always go through Decode.
func Decode(data []byte) (*Manifest, error) {
	var m Manifest
	if err := canonical.DecodeFormat(data, MaxBytes, "manifest", BackslashFormat, &m); err != nil {
		return nil, err
	}
	if err := m.Check(); err != nil {
		return nil, err
	}
	return &m, nil
}

// Bytes returns the length of the image's stream.
func (m *Manifest) Bytes() int64 {
	return lists.Sum(m.Chunks, func(c Chunk) int64 { return int64(c.Bytes) })
}

// Pieces groups the chunks into pieces. Chunks are added to a piece until its size is at least
// PieceBytes. The result is in stream order and covers all chunks.
func (m *Manifest) Pieces() []Piece {
	var out []Piece
	p := Piece{}
	for i, c := range m.Chunks {
		p.Count++
		p.Bytes += int64(c.Bytes)
		if p.Bytes >= int64(m.PieceBytes) || i == len(m.Chunks)-1 {
			out = append(out, p)
			p = Piece{First: i + 1, Offset: p.Offset + p.Bytes}
		}
	}
	return out
}

// Layout maps chunks to positions in files. Build it once per manifest.
type Layout struct {
	m      *Manifest
	chunks []int64 // offset of each chunk in the stream
	files  []int64 // offset of each file entry in the stream, -1 for other kinds
	order  []int   // indexes of non-empty file entries, in stream order
}

// NewLayout computes the offsets of m, which must have passed Check.
func NewLayout(m *Manifest) *Layout {
	l := &Layout{m: m, chunks: make([]int64, len(m.Chunks)), files: make([]int64, len(m.Entries))}
	var at int64
	for i, c := range m.Chunks {
		l.chunks[i] = at
		at += int64(c.Bytes)
	}
	at = 0
	for i, e := range m.Entries {
		l.files[i] = -1
		if e.Kind == File {
			l.files[i] = at
			at += int64(e.Bytes)
			if e.Bytes > 0 {
				l.order = append(l.order, i)
			}
		}
	}
	return l
}

// Offset returns the offset of chunk i in the stream.
func (l *Layout) Offset(i int) int64 { return l.chunks[i] }

// Extents returns the file ranges that chunk i covers, in order. Their lengths add up to the
// chunk's length.
func (l *Layout) Extents(i int) []Extent {
	from, left := l.chunks[i], int64(l.m.Chunks[i].Bytes)
	k := sort.Search(len(l.order), func(k int) bool { return l.files[l.order[k]] > from }) - 1
	var out []Extent
	for ; left > 0; k++ {
		e := l.order[k]
		in := from - l.files[e]
		n := min(left, int64(l.m.Entries[e].Bytes)-in)
		out = append(out, Extent{Entry: e, Offset: in, Bytes: n})
		from, left = from+n, left-n
	}
	return out
}

// Check returns the first problem in m, such as a path that leaves the tree, a wrong order or total
// size, or a number out of range. Errors wrap ErrInvalid.
func (m *Manifest) Check() error {
	if want := FormatOf(m.Entries); m.Format != want {
		return fmt.Errorf("%w: format is %d, but these file names need format %d", ErrInvalid, m.Format, want)
	}
	if m.PieceBytes < MinPieceBytes || m.PieceBytes > MaxPieceBytes {
		return fmt.Errorf("%w: pieces of %d bytes, expected %d to %d", ErrInvalid, m.PieceBytes, MinPieceBytes, MaxPieceBytes)
	}
	if len(m.Entries) == 0 || len(m.Entries) > MaxEntries {
		return fmt.Errorf("%w: %d entries, expected 1 to %d", ErrInvalid, len(m.Entries), MaxEntries)
	}
	var stream uint64
	for i, c := range m.Chunks {
		if c.Bytes == 0 || c.Bytes > MaxChunkBytes {
			return fmt.Errorf("%w: chunk %d has %d bytes, expected 1 to %d", ErrInvalid, i, c.Bytes, MaxChunkBytes)
		}
		stream += uint64(c.Bytes)
	}
	if err := m.checkPieces(); err != nil {
		return err
	}
	files, err := m.checkEntries(stream)
	if err != nil {
		return err
	}
	if files != stream {
		return fmt.Errorf("%w: the files total %d bytes, but the chunks total %d bytes", ErrInvalid, files, stream)
	}
	return nil
}

// checkPieces bounds the number of pieces and of chunks per piece, and thus the size of their
// bitmaps.
func (m *Manifest) checkPieces() error {
	pieces := m.Pieces()
	if len(pieces) > MaxPieces {
		return fmt.Errorf("%w: %d pieces of %d bytes, the limit is %d: use a smaller image or larger pieces", ErrInvalid, len(pieces), m.PieceBytes, MaxPieces)
	}
	for i, p := range pieces {
		if p.Count > MaxPieceChunks {
			return fmt.Errorf("%w: piece %d has %d chunks, the limit is %d", ErrInvalid, i, p.Count, MaxPieceChunks)
		}
	}
	return nil
}

// checkEntries validates the entries and returns the total size of the files.
func (m *Manifest) checkEntries(stream uint64) (uint64, error) {
	dirs := map[string]bool{".": true}
	var files uint64
	for i, e := range m.Entries {
		if err := checkPath(e.Path); err != nil {
			return 0, fmt.Errorf("%w: entry %d: %v", ErrInvalid, i, err)
		}
		if i > 0 && e.Path <= m.Entries[i-1].Path {
			return 0, fmt.Errorf("%w: entry %q is out of order", ErrInvalid, e.Path)
		}
		if !dirs[path.Dir(e.Path)] {
			return 0, fmt.Errorf("%w: entry %q has no parent directory in the manifest", ErrInvalid, e.Path)
		}
		if e.Mode&^0o755 != 0 || (e.Kind != File && e.Bytes != 0) || (e.Kind != Link && e.Target != "") {
			return 0, fmt.Errorf("%w: entry %q has a mode, size or link target that is invalid for its file type", ErrInvalid, e.Path)
		}
		switch e.Kind {
		case File:
			if e.Bytes > stream-files {
				return 0, fmt.Errorf("%w: the files are larger than the total size of the chunks (%d bytes)", ErrInvalid, stream)
			}
			files += e.Bytes
		case Dir:
			dirs[e.Path] = true
		case Link:
			if err := checkTarget(e.Path, e.Target); err != nil || e.Mode != 0 {
				return 0, fmt.Errorf("%w: symlink %q to %q points outside the image or is malformed", ErrInvalid, e.Path, e.Target)
			}
		default:
			return 0, fmt.Errorf("%w: entry %q has unknown kind %d", ErrInvalid, e.Path, e.Kind)
		}
	}
	return files, nil
}

func checkPath(p string) error {
	switch {
	case p == "" || len(p) > MaxPathBytes:
		return fmt.Errorf("path of %d bytes, expected 1 to %d", len(p), MaxPathBytes)
	case !utf8.ValidString(p) || strings.Contains(p, "\x00"):
		return fmt.Errorf("path %q contains an invalid character", p)
	case path.IsAbs(p) || path.Clean(p) != p || p == "." || p == ".." || strings.HasPrefix(p, "../"):
		return fmt.Errorf("path %q must be relative, without empty, \".\" or \"..\" parts", p)
	}
	for name := range strings.SplitSeq(p, "/") {
		if len(name) > MaxNameBytes {
			return fmt.Errorf("path %q has a part of %d bytes, the limit is %d", p, len(name), MaxNameBytes)
		}
	}
	return nil
}

// checkTarget checks that a link points inside the tree. The check examines only the text of the
// target, so it requires that ".." occurs only at the start. There, each ".." leaves a real
// directory above the link, and the result of the check also holds on disk. For a target such as
// "sub/../../x", the result would be wrong if sub were a link to a directory further up.
func checkTarget(from, target string) error {
	if target == "" || len(target) > MaxPathBytes || path.IsAbs(target) || path.Clean(target) != target || strings.Contains(target, "\x00") || !utf8.ValidString(target) {
		return errors.New("bad target")
	}
	to := path.Join(path.Dir(from), target)
	if to == ".." || strings.HasPrefix(to, "../") {
		return errors.New("leaves the tree")
	}
	return nil
}

// BackslashRequirement is required by a variant whose image has BackslashFormat. Older robots
// cannot read that format. They do not know this requirement either, so they defer the release and
// report the requirement's name.
const BackslashRequirement = "newer-starling.backslash"

// FormatOf returns the lowest manifest format that can hold these entries. Always using the lowest
// format gives each image exactly one manifest, and lets as many robots as possible read that
// manifest.
func FormatOf(entries []Entry) uint {
	for i := range entries {
		if strings.Contains(entries[i].Path, `\`) || strings.Contains(entries[i].Target, `\`) {
			return BackslashFormat
		}
	}
	return Format
}
