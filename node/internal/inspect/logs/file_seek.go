package logs

import (
	"bytes"
	"fmt"
	"io"
)

// start returns the position at which a page of the log begins. It also returns how much of the
// line at that position has already been shown.
func (h filePair) start(p *page, cursor string, last int) (pos int64, line int, err error) {
	if cursor == "" {
		pos, err = h.lastLines(p, last)
		return pos, lineNotShown, err
	}
	var c fileCursor
	if _, err := fmt.Sscanf(cursor, fileCursorFormat, &c.old, &c.rotatedAt, &c.at, &c.sum, &c.line); err != nil || c.at < 0 {
		return 0, 0, errCursor
	}
	pos, lost, err := h.find(c)
	if err != nil {
		return 0, 0, err
	}
	if lost != "" {
		p.gap(lost)
		c.line = lineNotShown
	}
	if h.size()-pos <= maxScanBytes {
		return pos, c.line, nil
	}
	end, err := h.lastLines(&page{}, linesAfterJump)
	p.gap(fmt.Sprintf("%d KiB were skipped: the log grows faster than it can be downloaded", (end-pos)>>10))
	return end, lineNotShown, err
}

// lastLines returns the position of the nth line from the end.
func (h filePair) lastLines(p *page, n int) (int64, error) {
	if n == 0 {
		return h.size(), nil
	}
	least := max(0, h.size()-maxScanBytes)
	block := make([]byte, 32<<10)
	for to := h.size() - 1; to > least; { // skip the last byte: a newline there starts no line
		from := max(least, to-int64(len(block)))
		data := block[:to-from]
		if _, err := io.ReadFull(h.from(from), data); err == io.EOF || err == io.ErrUnexpectedEOF {
			return from, nil // the file was rotated, and the caller reads it again
		} else if err != nil {
			return 0, err
		}
		for i := bytes.LastIndexByte(data, '\n'); i >= 0; i = bytes.LastIndexByte(data[:i], '\n') {
			if n--; n == 0 {
				return from + int64(i) + 1, nil
			}
		}
		to = from
	}
	if least > 0 {
		p.gap("earlier lines are omitted; starling preserve downloads the full log")
	}
	return least, nil
}

// Gap messages for a cursor whose position is lost or uncertain.
const (
	skipped = "lines were skipped: the log was rotated or emptied before they were read"
	unsure  = "the log was rotated; lines may have been skipped"
)

// find returns the current position of a cursor. If lines may have been lost, it also returns a
// message that describes the gap.
func (h filePair) find(c fileCursor) (pos int64, lost string, err error) {
	turned := c.rotatedAt != h.rotatedAt()
	switch {
	case c.old && !turned && c.at <= h.old.size:
		return c.at, "", nil
	case c.old:
		return 0, skipped, nil
	case c.at == 0 && turned:
		return 0, unsure, nil
	}
	if c.at <= h.current.size {
		before, err := h.current.bytes(c.at-hashWindow, c.at)
		if err != nil || rollingHash(before) == c.sum {
			if turned { // a rotation is in progress, or the program repeats its output
				lost = unsure
			}
			return h.old.size + c.at, lost, err
		}
	}
	full := c.at >= h.old.size && h.old.size > 0 // the file may have been copied before the cursor was created
	if !turned && !full {
		return h.old.size, skipped, nil
	}
	// The rotated copy may lack the beginning of the original, so search backwards from the old
	// offset.
	to := min(c.at, h.old.size)
	from := max(0, to-maxScanBytes)
	data, err := h.old.bytes(from, to)
	switch end, times := search(data, int(min(c.at, hashWindow)), c.sum); {
	case times == 1:
		return from + int64(end), "", err
	case times > 1:
		return from + int64(end), unsure, err
	case full:
		return h.old.size, skipped, err
	}
	return 0, skipped, err
}

// hashBase is the base of the Rabin-Karp rolling hash. It is the 64-bit FNV prime.
const hashBase = 1099511628211

func rollingHash(data []byte) (s uint64) {
	for _, b := range data {
		s = s*hashBase + uint64(b) + 1
	}
	return s
}

// search finds the n-byte windows of data whose hash equals the given hash. It returns the end
// offset of the last matching window and the number of matches.
func search(data []byte, n int, want uint64) (end, times int) {
	leaving := uint64(1)
	for range n {
		leaving *= hashBase
	}
	var s uint64
	for i, b := range data {
		if s = s*hashBase + uint64(b) + 1; i >= n {
			s -= leaving * (uint64(data[i-n]) + 1)
		}
		if i+1 >= n && s == want {
			end, times = i+1, times+1
		}
	}
	return end, times
}
