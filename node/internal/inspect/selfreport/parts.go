package selfreport

import "github.com/starling-swarm/starling/artifacts/manifest"

// Held is the set of verified pieces of an image or a pack.
type Held struct {
	Have   manifest.Bitmap
	Pieces int
}

// share divides the pieces into n ranges. It returns how many pieces of range i are held, and how
// many pieces that range has, which is at least one.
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

// Parts encodes download progress as a string of digits. It divides the image into at most MaxParts
// equal ranges, with one digit per range: 0 means empty and 9 means complete. The parameter pack is
// the delta pack that is being downloaded for the image, or the zero value. Progress on the pack
// raises the digits of incomplete ranges, but never to 9.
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
