package own

import "github.com/starling-swarm/starling/artifacts/manifest"

// Held is which of the pieces of an image, or of a pack, are verified.
type Held struct {
	Have   manifest.Bitmap
	Pieces int
}

// share is how many pieces are held of stretch i of n, and how many it has: at least one.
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

// Parts has a digit for each of at most MaxParts equal stretches of an image: 0 is nothing, 9 all of it.
// What is here of a pack, which may be zero, counts for what the image lacks, but never makes a 9.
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
