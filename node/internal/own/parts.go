package own

import "github.com/starling-swarm/starling/artifacts/manifest"

// Held is the set of verified pieces of an image or a pack.
type Held struct {
	Have   manifest.Bitmap
	Pieces int
}

// share splits the pieces into n ranges. For range i it returns the number of held pieces and the
// size, which is at least one.
func (h Held) share(i, n int) (have, of int) {
	from := i * h.Pieces / n
	to := max((i+1)*h.Pieces/n, from+1)
	for p := from; p < to; p++ {
		if h.Have.Has(p) {
			have++
		}
	}
	return have, to - from
}

// Parts encodes download progress as one digit for each of at most MaxParts equal ranges of an
// image. 0 means empty and 9 means complete. Downloaded pieces of pack, which may be zero, count
// toward the missing part but never yield a 9.
func Parts(image, pack Held) string {
	out := make([]byte, min(image.Pieces, MaxParts))
	for i := range out {
		have, of := image.share(i, len(out))
		packed, ofPack := pack.share(i, len(out))
		switch some := have*ofPack + (of-have)*packed; {
		case have == of:
			out[i] = '9'
		case some == 0:
			out[i] = '0'
		default:
			out[i] = '0' + byte(min(8, 1+8*some/(of*ofPack)))
		}
	}
	return string(out)
}
