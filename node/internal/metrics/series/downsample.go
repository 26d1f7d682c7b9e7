package series

import (
	"cmp"
	"slices"
	"time"
)

const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour
	// maxPoints limits a series. It fits two downsampled weeks plus new values.
	maxPoints = 1024
)

// resolution returns how many seconds one point covers at the given age.
func resolution(age int64) int64 {
	switch {
	case age < 2*minute:
		return 1
	case age < 30*minute:
		return 15
	case age < day:
		return 5 * minute
	}
	return hour
}

// downsample merges the points that fall into the same interval. The length of an interval depends
// on the age of its points (see resolution). Points on different sides of a time in the list cuts
// are never merged. Expired points are dropped, and the result reuses the given slice.
func downsample(points []Point, now int64, cuts []int64) []Point {
	out := points[:0]
	for len(points) > 0 {
		first := points[0].At
		width := resolution(now - first)
		for width > 1 && resolution(now-first/width*width-width) < width { // the end of the interval is still too recent for this resolution
			width = resolution(now - first/width*width - width)
		}
		end := first - (first%width+width)%width + width
		for _, c := range cuts {
			if c > first {
				end = min(end, c)
			}
		}
		n := slices.IndexFunc(points, func(p Point) bool { return p.At >= end })
		if n < 0 {
			n = len(points)
		}
		if now-first <= int64(Retention/time.Second) {
			out = append(out, Merge(points[:n]))
		}
		points = points[n:]
	}
	return out
}

// Merge combines points into one. points must be non-empty and sorted oldest first.
func Merge(points []Point) Point {
	all := points[0]
	for _, p := range points[1:] {
		all.Min, all.Max, all.Count = min(all.Min, p.Min), max(all.Max, p.Max), all.Count+p.Count
	}
	median, _ := Median(points)
	all.Median = float32(median)
	return all
}

// Median returns the median of the points' medians, weighted by their counts. It returns false if
// there are no points.
func Median(points []Point) (float64, bool) {
	if len(points) == 0 {
		return 0, false
	}
	points = slices.Clone(points)
	slices.SortStableFunc(points, func(a, b Point) int { return cmp.Compare(a.Median, b.Median) })
	var all, below uint64
	for _, p := range points {
		all += uint64(p.Count)
	}
	for i, p := range points[:len(points)-1] {
		switch below += uint64(p.Count); {
		case 2*below == all:
			return (float64(p.Median) + float64(points[i+1].Median)) / 2, true
		case 2*below > all:
			return float64(p.Median), true
		}
	}
	return float64(points[len(points)-1].Median), true
}
