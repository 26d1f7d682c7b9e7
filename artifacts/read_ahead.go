package artifacts

import "sync"

// readBuffers pools the read buffers of servers. Most servers need none at any given time, because
// they are waiting for a send slot or have no requests.
var readBuffers = sync.Pool{New: func() any { return new([]byte) }}

// readAhead buffers up to batchBytes of the piece that a server is sending, because reading and
// hashing chunks together is cheaper. The chunks are verified when they are read and are sent soon
// afterwards.
type readAhead struct {
	first, end int     // the chunks that are in data
	data       []byte  // the unsent part of buf
	buf        *[]byte // from readBuffers; nil between pieces
}

// next returns chunk n. The result is valid until the next call. The peer has also requested the
// following chunks up to end-1, so next may read them ahead.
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

// release returns the buffer to the pool. It is called at the end of a piece.
func (a *readAhead) release() {
	if a.buf != nil {
		readBuffers.Put(a.buf)
	}
	*a = readAhead{}
}

// consecutive returns the length of the leading run of consecutive values in numbers, which must
// not be empty.
func consecutive(numbers []int) int {
	n := 1
	for n < len(numbers) && numbers[n] == numbers[n-1]+1 {
		n++
	}
	return n
}
