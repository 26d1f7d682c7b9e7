package command

// A Tail is a writer that keeps the last Max bytes.
type Tail struct {
	Max  int
	Data []byte
}

func (t *Tail) Write(p []byte) (int, error) {
	t.Data = append(t.Data, p...)
	if over := len(t.Data) - t.Max; over > 0 {
		t.Data = append(t.Data[:0], t.Data[over:]...)
	}
	return len(p), nil
}

// A Head is a writer that keeps the first Max bytes.
type Head struct {
	Max  int
	Data []byte
}

func (h *Head) Write(p []byte) (int, error) {
	h.Data = append(h.Data, p[:min(len(p), h.Max-len(h.Data))]...)
	return len(p), nil
}
