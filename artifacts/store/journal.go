package store

import (
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// The journal is a single record. It is replaced atomically, using a temporary file, fsync and
// rename. At 2 KiB per GiB of image, rewriting it costs less than the rest of a flush, and partial
// updates cannot occur. The fields and their sizes in bytes are:
//
//	magic   8  "starjrn1"
//	image  32  digest of the manifest
//	sealed  1  0 or 1
//	chunks  4  number of bits in held, big-endian
//	held    (chunks+7)/8, bit i of byte i/8, lowest first; spare bits are zero
//	sum    32  SHA-256 of all preceding bytes
const (
	journalMagic = "starjrn1"
	journalHead  = len(journalMagic) + manifest.DigestBytes + 1 + 4
)

// errJournal is the error for a malformed journal.
var errJournal = errors.New("journal is truncated or invalid")

// A record is the content of a journal.
type record struct {
	image  manifest.Digest
	chunks int             // number of chunks in the manifest
	held   manifest.Bitmap // (chunks+7)/8 bytes
	sealed bool            // implies that all chunks are held
}

// isFor reports whether r describes the image with this digest and number of chunks.
func (r *record) isFor(image manifest.Digest, chunks int) bool {
	return r.image == image && r.chunks == chunks
}

func (r *record) encode() []byte {
	b := make([]byte, 0, journalHead+len(r.held)+manifest.DigestBytes)
	b = append(b, journalMagic...)
	b = append(b, r.image[:]...)
	if r.sealed {
		b = append(b, 1)
	} else {
		b = append(b, 0)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(r.chunks))
	b = append(b, r.held...)
	sum := manifest.Sum(b)
	return append(b, sum[:]...)
}

// decodeRecord is the inverse of encode. It rejects any input that encode would not produce.
func decodeRecord(b []byte) (record, error) {
	if len(b) < journalHead+manifest.DigestBytes || !bytes.HasPrefix(b, []byte(journalMagic)) {
		return record{}, errJournal
	}
	contents, sum := b[:len(b)-manifest.DigestBytes], b[len(b)-manifest.DigestBytes:]
	if want := manifest.Sum(contents); subtle.ConstantTimeCompare(want[:], sum) != 1 {
		return record{}, errJournal
	}
	r := record{image: manifest.Digest(contents[len(journalMagic):]), held: manifest.Bitmap(contents[journalHead:])}
	r.chunks = int(binary.BigEndian.Uint32(contents[journalHead-4:]))
	flag := contents[journalHead-5]
	r.sealed = flag == 1
	switch {
	case flag > 1, r.chunks < 0, len(r.held) != (r.chunks+7)/8:
		return record{}, errJournal
	case r.chunks%8 != 0 && r.held[len(r.held)-1]>>(r.chunks%8) != 0:
		return record{}, errJournal
	case r.sealed && r.held.Count() != r.chunks:
		return record{}, errJournal
	}
	return r, nil
}

// loadJournal reads the journal. It returns fs.ErrNotExist if there is none. Any other error means
// that the journal cannot be trusted.
func loadJournal(path string) (record, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return record{}, err
	}
	return decodeRecord(b)
}

// saveJournal replaces the journal. If it fails, the old journal remains.
func (i *Image) saveJournal(r record) error {
	r.chunks = len(i.m.Chunks)
	if err := i.faultHook.step("journal", i.journal); err != nil {
		return err
	}
	return durable.WriteFile(i.journal, r.encode(), 0o600)
}

// removeJournal removes the journal and its leftover temporary files.
func (i *Image) removeJournal() error {
	if err := i.faultHook.step("unjournal", i.journal); err != nil {
		return err
	}
	if err := os.Remove(i.journal); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the old journal: %w", err)
	}
	if err := i.sweepJournals(); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(i.journal))
}

// sweepJournals removes the temporary files that a crash during saveJournal leaves behind. They are
// named ".NAME.DIGITS", where NAME is the journal's file name.
func (i *Image) sweepJournals() error {
	dir, name := filepath.Split(i.journal)
	entries, err := os.ReadDir(filepath.Clean(dir))
	if err != nil {
		return fmt.Errorf("find incomplete journals: %w", err)
	}
	for _, e := range entries {
		tail, ok := strings.CutPrefix(e.Name(), "."+name+".")
		if !ok || tail == "" || strings.Trim(tail, "0123456789") != "" {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
			return fmt.Errorf("remove incomplete journal: %w", err)
		}
	}
	return nil
}
