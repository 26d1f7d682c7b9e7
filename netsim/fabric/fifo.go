package fabric

// A fifo is a queue that reuses its backing array.
type fifo[T any] struct {
	all  []T
	head int
}

func (f *fifo[T]) len() int   { return len(f.all) - f.head }
func (f *fifo[T]) first() *T  { return &f.all[f.head] }
func (f *fifo[T]) items() []T { return f.all[f.head:] }

func (f *fifo[T]) push(v T) {
	if f.head > len(f.all)/2 && len(f.all) == cap(f.all) {
		n := copy(f.all, f.all[f.head:])
		clear(f.all[n:])
		f.all, f.head = f.all[:n], 0
	}
	f.all = append(f.all, v)
}

func (f *fifo[T]) pop() T {
	var zero T
	v := f.all[f.head]
	f.all[f.head] = zero
	if f.head++; f.head == len(f.all) {
		f.all, f.head = f.all[:0], 0
	}
	return v
}

// buffers is a pool of byte slices. It keeps the heap small, because a simulation rarely collects
// garbage.
type buffers struct{ free [4][][]byte }

// sizeClasses are the pooled buffer sizes: a message, a packet, a burst and a full segment.
var sizeClasses = [4]int{256, 2 << 10, 16 << 10, maxSegment}

// maxPooledBytes limits the total size of the free buffers in each size class.
const maxPooledBytes = 16 << 20

// get returns an empty buffer with a capacity of at least size bytes. size must not exceed
// maxSegment.
func (b *buffers) get(size int) []byte {
	for i, c := range sizeClasses {
		if size > c {
			continue
		}
		if last := len(b.free[i]) - 1; last >= 0 {
			buf := b.free[i][last]
			b.free[i] = b.free[i][:last]
			return buf
		}
		return make([]byte, 0, c)
	}
	return make([]byte, 0, size)
}

// put returns buf to the pool. The caller must not use it afterwards.
func (b *buffers) put(buf []byte) {
	for i, c := range sizeClasses {
		if cap(buf) == c && (len(b.free[i])+1)*c <= maxPooledBytes {
			b.free[i] = append(b.free[i], buf[:0])
			return
		}
	}
}
