package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// markKey is the key of the marker record that starts every write. Its value is the record's own
// file offset. A write starts only after the previous one is synced, so a power failure cannot tear
// data before a marker. Raft does not use this key.
const markKey = "@"

func appendMark(b []byte, at int64) []byte {
	return appendStable(b, markKey, binary.BigEndian.AppendUint64(nil, uint64(at)))
}

func isMark(payload []byte) bool {
	return bytes.HasPrefix(payload, []byte{recordStable, byte(len(markKey)), markKey[0]})
}

// errTorn indicates an incomplete record at the end of the file.
var errTorn = errors.New("incomplete write")

// torn reports whether an unreadable record belongs to the last write, in which case a power
// failure can explain the damage. The argument at is the record's offset in data, and why is its
// parse error. The argument marked is true if a marker record precedes the unreadable record; see
// markKey. Without such a marker, only an incomplete record at the end of the file counts as torn.
func torn(data []byte, at int64, marked bool, why error) bool {
	return (marked || errors.Is(why, errTorn)) && !hasMark(data, at+1)
}

// hasMark reports whether data has a marker record at or after the given offset.
func hasMark(data []byte, from int64) bool {
	head := appendMark(nil, 0)
	for at := from; at+int64(len(head)) <= int64(len(data)); at++ {
		n := bytes.Index(data[at:], head[:4])
		if n < 0 {
			return false
		}
		at += int64(n)
		if want := appendMark(nil, at); bytes.HasPrefix(data[at:], want) {
			return true
		}
	}
	return false
}

// readRecord returns the payload at the start of data and the length of its record.
func readRecord(data []byte) ([]byte, int, error) {
	if len(data) < 8 {
		return nil, 0, errTorn
	}
	size := int64(binary.BigEndian.Uint32(data))
	if size == 0 || size > maxRecordBytes {
		if zero(data) {
			return nil, 0, errTorn // the file was extended before its data was written
		}
		return nil, 0, fmt.Errorf("invalid record size %d", size)
	}
	if int64(len(data)) < 8+size {
		return nil, 0, errTorn
	}
	payload := data[8 : 8+size]
	if crc32.Checksum(payload, castagnoli) != binary.BigEndian.Uint32(data[4:]) {
		if int64(len(data)) == 8+size {
			return nil, 0, errTorn
		}
		return nil, 0, errors.New("checksum mismatch")
	}
	return payload, int(8 + size), nil
}

func zero(b []byte) bool {
	return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 })
}
