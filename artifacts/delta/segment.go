package delta

import "slices"

// A segmentDraft is an unfinished segment, whose ops still refer to a window.
type segmentDraft struct {
	ops []op
	win *window
}

// span is a range of a window that ops read.
type span struct{ from, to int }

// neededSpans returns the ranges of the window that ops read, in ascending order. It merges ranges
// that are at most gap bytes apart.
func neededSpans(ops []op, gap int) []span {
	var all []span
	for _, o := range ops {
		if o.add > 0 {
			all = append(all, span{o.pos, o.pos + o.add})
		}
	}
	slices.SortStableFunc(all, func(a, b span) int { return a.from - b.from })
	var out []span
	for _, s := range all {
		if k := len(out) - 1; k >= 0 && s.from <= out[k].to+gap {
			out[k].to = max(out[k].to, s.to)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// base selects the ranges of the old image that the draft needs, and returns them with their
// concatenated bytes in data. It also returns the draft's operations, with their positions
// converted from offsets in the window to offsets in data. If the ranges are too many or too large,
// ok is false.
func (d *segmentDraft) base() (ranges []Range, data []byte, ops []op, ok bool) {
	var spans []span
	for gap := 256; ; gap *= 4 {
		ranges, spans = nil, neededSpans(d.ops, gap)
		for _, s := range spans {
			ranges = d.win.ranges(ranges, s.from, s.to)
		}
		if len(ranges) <= MaxRanges {
			break
		}
		if gap > MaxBaseBytes { // the reference itself is too fragmented
			return nil, nil, nil, false
		}
	}
	starts := make([]int, len(spans)) // parallel to spans: offset in data
	for i, s := range spans {
		starts[i] = len(data)
		if len(data)+s.to-s.from > MaxBaseBytes {
			return nil, nil, nil, false
		}
		data = append(data, d.win.old[s.from:s.to]...)
	}
	at := 0
	for _, o := range d.ops {
		if o.add == 0 {
			o.pos = at
		} else {
			i, found := slices.BinarySearchFunc(spans, o.pos, func(s span, pos int) int { return s.from - pos })
			if !found {
				i--
			}
			o.pos += starts[i] - spans[i].from
		}
		at = o.pos + o.add
		ops = append(ops, o)
	}
	return ranges, data, ops, true
}
