package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/order"
)

const (
	signingMagic      = "starling/vows/1\x00"
	signingHeadBytes  = len(signingMagic) + manifest.DigestBytes + 4
	signingEntryBytes = 8 + manifest.DigestBytes + 4
	maxSignedEntries  = 4096 // then the file is rewritten with the last keptSignedEntries
	keptSignedEntries = 128
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// signingLog records what this voter has signed in one generation, so that it never signs two
// statements for one index. It is an append-only file, and each record is synced before its
// signature is sent:
//
//	magic, genesis digest, crc32c
//	{ index, digest of the statement, crc32c } …
//
// Indexes increase. A record truncated by a power failure was never synced, so its signature was
// never sent, and it is dropped. Any other corruption, or a missing file, may hide a signature. In
// that case record fails until raiseFloor is called with the highest index of the Raft log. New
// statements up to that index are then refused permanently.
//
// A signingLog is not safe for concurrent use.
type signingLog struct {
	path    string
	genesis manifest.Digest
	file    *os.File
	size    int64
	damaged bool // entries may be missing; call raiseFloor before record
	highest uint64
	entries []signedEntry // the newest records, ascending; at most maxSignedEntries
}

type signedEntry struct {
	index     uint64
	statement manifest.Digest
}

// openSigningLog opens or creates the file at path. Errors wrap ErrOther or ErrDamaged.
func openSigningLog(path string, genesis manifest.Digest) (*signingLog, error) {
	v := &signingLog{path: path, genesis: genesis}
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		v.damaged = true
		return v, nil
	case err != nil:
		return nil, fmt.Errorf("%w: read the signing log: %v", ErrDamaged, err)
	}
	if err := v.parse(data); err != nil {
		return nil, err
	}
	if v.damaged {
		return v, nil
	}
	if v.file, err = os.OpenFile(path, os.O_RDWR, 0o600); err != nil {
		return nil, fmt.Errorf("%w: open the signing log: %v", ErrDamaged, err)
	}
	if err := v.file.Truncate(v.size); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: truncate an incomplete write in the signing log: %v", ErrDamaged, err), v.file.Close())
	}
	return v, nil
}

// parse loads the readable records and sets size. It marks the log as damaged if the header or a
// complete record is corrupt.
func (v *signingLog) parse(data []byte) error {
	if len(data) < signingHeadBytes || !sealed(data[:signingHeadBytes]) || string(data[:len(signingMagic)]) != signingMagic {
		v.damaged = true
		return nil
	}
	if manifest.Digest(data[len(signingMagic):signingHeadBytes-4]) != v.genesis {
		return fmt.Errorf("%w: %s", ErrOther, filepath.Dir(v.path))
	}
	v.size = int64(signingHeadBytes)
	for rest := data[signingHeadBytes:]; len(rest) >= signingEntryBytes; rest = rest[signingEntryBytes:] {
		r := rest[:signingEntryBytes]
		w := signedEntry{index: binary.BigEndian.Uint64(r), statement: manifest.Digest(r[8 : 8+manifest.DigestBytes])}
		if !sealed(r) || w.index <= v.highest {
			v.damaged = true
			continue
		}
		v.highest = w.index
		v.entries = append(v.entries, w)
		v.size += int64(signingEntryBytes)
	}
	return nil
}

func seal(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func sealed(b []byte) bool {
	n := len(b) - 4
	return crc32.Checksum(b[:n], castagnoli) == binary.BigEndian.Uint32(b[n:])
}

func (w signedEntry) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, signingEntryBytes), w.index)
	return seal(append(b, w.statement[:]...))
}

// raiseFloor forbids new signatures at or below index if the signing log is damaged and may have
// lost records. Call it once before the first call to record, with the highest index that this
// voter could have signed. This lower limit is stored as an entry with a zero digest.
func (v *signingLog) raiseFloor(index uint64) error {
	if !v.damaged {
		return nil
	}
	if index > v.highest {
		v.highest = index
		v.entries = append(v.entries, signedEntry{index: index})
	}
	if err := v.rewrite(); err != nil {
		return err
	}
	v.damaged = false
	return nil
}

// record durably adds s to the signing log. If record returns nil, s may be signed any number of
// times. It returns ErrVow if another statement may have been signed for the same index, and
// ErrDamaged if the disk fails.
func (v *signingLog) record(s order.Statement) error {
	if v.damaged {
		return fmt.Errorf("%w: the signing log is damaged", ErrVow)
	}
	w := signedEntry{index: s.Index, statement: manifest.Sum(canonical.Encode(&s))}
	if slices.Contains(v.entries, w) {
		return nil
	}
	if w.index <= v.highest {
		return fmt.Errorf("%w: cannot sign index %d, because the highest signed index is %d", ErrVow, w.index, v.highest)
	}
	return v.append(w)
}

func (v *signingLog) append(w signedEntry) error {
	if len(v.entries) >= maxSignedEntries {
		v.entries = append([]signedEntry(nil), v.entries[len(v.entries)-keptSignedEntries:]...)
		if err := v.rewrite(); err != nil {
			return err
		}
	}
	if v.file == nil {
		if err := v.rewrite(); err != nil {
			return err
		}
	}
	err := durable.Retry(v.path, func() error {
		_, err := v.file.WriteAt(w.encode(), v.size)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w: append to the signing log: %v", ErrDamaged, err)
	}
	if err := v.file.Sync(); err != nil {
		// The file's contents are unknown. Close it, so that the next append rewrites it.
		return errors.Join(fmt.Errorf("%w: sync the signing log: %v", ErrDamaged, err), v.close())
	}
	v.size += int64(signingEntryBytes)
	v.highest = w.index
	v.entries = append(v.entries, w)
	return nil
}

// rewrite atomically replaces the file with the entries in memory.
func (v *signingLog) rewrite() error {
	b := seal(append([]byte(signingMagic), v.genesis[:]...))
	for _, w := range v.entries {
		b = append(b, w.encode()...)
	}
	if err := errors.Join(v.close(), durable.WriteVital(v.path, b, 0o600)); err != nil {
		return fmt.Errorf("%w: write the signing log: %v", ErrDamaged, err)
	}
	f, err := os.OpenFile(v.path, os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("%w: open the signing log: %v", ErrDamaged, err)
	}
	v.file, v.size = f, int64(len(b))
	return nil
}

func (v *signingLog) close() error {
	if v.file == nil {
		return nil
	}
	err := v.file.Close()
	v.file = nil
	return err
}
