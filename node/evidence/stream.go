package evidence

import (
	"bufio"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/join"
)

// frameBytes bounds the decompressed content of one frame.
const frameBytes = 64 << 10

// A Writer writes a machine's evidence files as a stream of frames. It is not safe for concurrent
// use.
type Writer struct {
	put        func(frame []byte, vital bool) error
	packer     join.Packer
	list, gaps strings.Builder
	files      int
	bytes      int64
	sum        hash.Hash // hash of the current file
	vital      bool
	err        error // errors from vital frames
}

// NewWriter returns a Writer that passes each frame to the callback put. The callback must store a
// frame completely or not at all. If the callback runs out of space, it may reject frames whose
// vital argument is false. The current file is then truncated at that frame, and GapsFile records
// the truncation.
func NewWriter(put func(frame []byte, vital bool) error) *Writer { return &Writer{put: put} }

func (w *Writer) frame(data []byte, vital bool) error {
	packed, err := w.packer.Pack(data)
	if err == nil {
		err = w.put(append(binary.BigEndian.AppendUint32(nil, uint32(len(packed))), packed...), vital)
	}
	if vital {
		w.err = errors.Join(w.err, err)
	}
	return err
}

// contents is the io.Writer for the current file.
type contents struct{ *Writer }

func (c contents) Write(p []byte) (n int, err error) {
	for n < len(p) {
		part := p[n:min(len(p), n+frameBytes)]
		if !c.vital && c.bytes > MaxBytes-MaxStreamBytes {
			return n, errors.New("the size limit for the files collected from one node was reached")
		}
		if err := c.frame(part, c.vital); err != nil {
			return n, err
		}
		c.sum.Write(part)
		n, c.bytes = n+len(part), c.bytes+int64(len(part))
	}
	return n, nil
}

// Lacks records in GapsFile that an item is missing from the evidence. The first argument names the
// item, and the second gives the reason.
func (w *Writer) Lacks(what, why string) {
	w.gaps.WriteString(strings.ReplaceAll(what+": "+why, "\n", "; ") + "\n")
}

// File adds a file whose contents are written by fill. If fill fails, its partial output is kept
// and its error is recorded in GapsFile.
func (w *Writer) File(name string, fill func(io.Writer) error) {
	if !ValidName(name) || !w.vital && w.files >= MaxFiles-3 {
		w.Lacks(name, "invalid file name, or too many files")
		return
	}
	w.files, w.sum = w.files+1, sha256.New()
	_ = w.frame([]byte(name), true) // Close returns the error
	out := bufio.NewWriterSize(contents{w}, frameBytes)
	err := fill(out)
	if refused := out.Flush(); refused != nil { // more informative than a command's broken pipe
		err = refused
	}
	if err != nil {
		w.Lacks(name, "incomplete: "+err.Error())
	}
	_ = w.frame(nil, true) // Close returns the error
	w.list.WriteString(Listed(name, manifest.Digest(w.sum.Sum(nil))))
}

// Bytes adds a file with the given contents.
func (w *Writer) Bytes(name string, data []byte) {
	w.File(name, func(to io.Writer) error {
		_, err := to.Write(data)
		return err
	})
}

// Close adds GapsFile, ListFile and SignatureFile. After an error the stream is unusable.
func (w *Writer) Close(key ed25519.PrivateKey) error {
	w.vital = true
	w.Bytes(GapsFile, []byte(w.gaps.String()))
	list := []byte(w.list.String())
	w.Bytes(ListFile, list)
	w.Bytes(SignatureFile, Given.Sign(key, manifest.Sum(list)))
	return w.err
}

// Read copies each file of a stream to a writer, which it gets from the callback create. It
// enforces the size limits but verifies no digest or signature. If the stream ends in the middle of
// a file, Read returns io.ErrUnexpectedEOF. It does not detect a stream that is truncated between
// two files.
func Read(r io.Reader, create func(name string) (io.Writer, error)) error {
	var packer join.Packer
	var to io.Writer // nil between two files
	names, total := map[string]bool{}, int64(0)
	for {
		data, err := readFrame(r, &packer)
		total += int64(len(data))
		switch name := string(data[:min(len(data), 512)]); {
		case err == io.EOF && to == nil:
			return nil
		case err == io.EOF:
			return io.ErrUnexpectedEOF
		case err != nil:
			return err
		case total > MaxBytes:
			return fmt.Errorf("%w: the evidence exceeds the size limit for one node", ErrDamaged)
		case to != nil && len(data) == 0:
			to = nil
		case to != nil:
			_, err = to.Write(data)
		case !ValidName(name) || names[strings.ToLower(name)] || len(names) == MaxFiles:
			return fmt.Errorf("%w: invalid or duplicate file name %+.80q, or too many files", ErrDamaged, name)
		default:
			names[strings.ToLower(name)] = true
			to, err = create(name)
		}
		if err != nil {
			return err
		}
	}
}

func readFrame(r io.Reader, packer *join.Packer) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if int64(n) > int64(join.MaxPackedBytes(frameBytes)) {
		return nil, fmt.Errorf("%w: a frame is too large (%d bytes)", ErrDamaged, n)
	}
	packed := make([]byte, n)
	if _, err := io.ReadFull(r, packed); err == io.EOF {
		return nil, io.ErrUnexpectedEOF
	} else if err != nil {
		return nil, err
	}
	data, err := packer.Unpack(packed, frameBytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return data, nil
}
