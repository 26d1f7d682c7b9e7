package main

import (
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
)

// median returns the median of values, or NaN if any value is NaN.
func median(values []float64) float64 {
	s := slices.Clone(values)
	slices.Sort(s) // NaN first
	if len(s) == 0 || math.IsNaN(s[0]) {
		return math.NaN()
	}
	if n := len(s); n%2 == 0 {
		return (s[n/2-1] + s[n/2]) / 2
	}
	return s[len(s)/2]
}

// medianOf returns the median of one measurement over several runs.
func medianOf[R any](runs []R, figure func(R) float64) float64 {
	var values []float64
	for _, r := range runs {
		values = append(values, figure(r))
	}
	return median(values)
}

// medians returns the median of each measurement over several runs.
func medians(runs []result) result {
	of := func(figure func(result) float64) float64 { return medianOf(runs, figure) }
	return result{
		seconds:       of(func(r result) float64 { return r.seconds }),
		ratio:         of(func(r result) float64 { return r.ratio }),
		seedTimes:     of(func(r result) float64 { return r.seedTimes }),
		duplicates:    of(func(r result) float64 { return r.duplicates }),
		wire:          of(func(r result) float64 { return r.wire }),
		cpuPerGiB:     of(func(r result) float64 { return r.cpuPerGiB }),
		commandPerGiB: of(func(r result) float64 { return r.commandPerGiB }),
		peakRSS:       of(func(r result) float64 { return r.peakRSS }),
	}
}

// number formats v with the given number of decimals. It returns a dash for NaN.
func number(v float64, decimals int) string {
	if math.IsNaN(v) {
		return "-"
	}
	return fmt.Sprintf("%.*f", decimals, v)
}

// A table is a header row and data rows, printed in aligned columns.
type table struct{ rows [][]string }

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

func (t *table) print(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, r := range t.rows {
		fmt.Fprintln(tw, "  "+strings.Join(r, "\t"))
	}
	return tw.Flush()
}

// load returns the machine's one-minute load average.
func load() string {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "?"
	}
	first, _, _ := strings.Cut(string(b), " ")
	return first
}
