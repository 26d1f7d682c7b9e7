// Package pyc reads and writes the header of CPython's bytecode files, which PEP 552 defines.
//
// The header says which source the bytecode was compiled from. It holds either the source's
// modification time and size, or a hash of its content.
package pyc

import (
	"encoding/binary"
	"io"
	"path"
	"strings"
)

// HeaderBytes is the size of a Header.
const HeaderBytes = 16

// A Header is the start of a bytecode file: the magic number, the flags, and the source's identity.
type Header [HeaderBytes]byte

const (
	flagHashed  = 1 // the identity is a hash
	flagChecked = 2 // Python compares the hash at each import

	// The magic numbers, from CPython's list in Lib/importlib/_bootstrap_external.py.
	firstWithFlags = 3392 // Python 3.7
	firstSipHash13 = 3450 // Python 3.11; earlier versions use SipHash-2-4
	lastCPython    = 9999 // CPython 3 adds 50 for each version
)

// SourceOf returns the path of the source that belongs to a bytecode file in a __pycache__
// directory, such as "a/m.py" for "a/__pycache__/m.cpython-312.opt-1.pyc". It returns "" for other paths.
func SourceOf(p string) string {
	if !strings.HasSuffix(p, ".pyc") || path.Base(path.Dir(p)) != "__pycache__" {
		return ""
	}
	module, _, tagged := strings.CutLast(path.Base(p), ".cpython-")
	if !tagged || module == "" {
		return ""
	}
	return path.Join(path.Dir(path.Dir(p)), module+".py")
}

func (h *Header) magic() uint16 { return binary.LittleEndian.Uint16(h[:]) }
func (h *Header) flags() uint32 { return binary.LittleEndian.Uint32(h[4:]) }

// Known reports whether h is a header of CPython 3.7 or later. The other methods require that.
func (h *Header) Known() bool {
	return string(h[2:4]) == "\r\n" && h.magic() >= firstWithFlags && h.magic() <= lastCPython && h.flags() <= flagHashed|flagChecked
}

// Hashed reports whether h identifies the source by a hash.
func (h *Header) Hashed() bool { return h.flags()&flagHashed != 0 }

// Records reports whether h, which must not be hashed, has this modification time in Unix seconds
// and this size.
func (h *Header) Records(modified int64, size uint64) bool {
	return binary.LittleEndian.Uint32(h[8:]) == uint32(modified) && binary.LittleEndian.Uint32(h[12:]) == uint32(size)
}

// SameSource reports whether two hashed headers have the same hash.
func (h *Header) SameSource(other *Header) bool { return [8]byte(h[8:]) == [8]byte(other[8:]) }

// Checked returns the header with which the same Python version uses the bytecode for exactly this
// source, whatever its modification time is.
func (h *Header) Checked(source io.Reader) (Header, error) {
	compression, finalization := 1, 3
	if h.magic() < firstSipHash13 {
		compression, finalization = 2, 4
	}
	sum, err := sipHash(uint64(binary.LittleEndian.Uint32(h[:])), compression, finalization, source)
	checked := *h
	binary.LittleEndian.PutUint32(checked[4:], flagHashed|flagChecked)
	binary.LittleEndian.PutUint64(checked[8:], sum)
	return checked, err
}
