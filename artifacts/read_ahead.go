package artifacts

import "sync"

// readBuffers are those of servers that send no piece now: most wait for a slot, or are not asked.
var readBuffers = sync.Pool{New: func() any { return new([]byte) }}

// readAhead is what a server has read of the piece that it sends: up to batchBytes at a
// time, for it costs less to read and hash chunks together. They are proven when they are read, and sent soon.
type readAhead struct {
	first, end int     // the chunks that are in data
	data       []byte  // what is left of buf
	buf        *[]byte // from readBuffers; nil between pieces
}

// next returns chunk n, valid until the next call. The chunks from there to end-1 are
// wanted.
func (a *readAhead) next(h *servedImage, n, end int) ([]byte, error) {
	if n != a.first || a.first == a.end {
		a.first, a.end = 0, 0
		if a.buf == nil {
			a.buf = readBuffers.Get().(*[]byte)
		}
		data, last, err := h.read(n, end, *a.buf)
		if err != nil {
			return nil, err
		}
		a.first, a.end, a.data, *a.buf = n, last, data, data
	}
	chunk := a.data[:h.chunks[n].Bytes]
	a.first, a.data = n+1, a.data[len(chunk):]
	return chunk, nil
}

// release is called at the end of a piece.
func (a *readAhead) release() {
	if a.buf != nil {
		readBuffers.Put(a.buf)
	}
	*a = readAhead{}
}

// consecutive is how many of these numbers, of which there are some, follow each other.
func consecutive(numbers []int) int {
	n := 1
	for n < len(numbers) && numbers[n] == numbers[n-1]+1 {
		n++
	}
	return n
}
