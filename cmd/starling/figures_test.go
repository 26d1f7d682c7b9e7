package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The README repeats figures from the benchmark's page, some of them rounded.
func TestReadmeHasTheFiguresOfTheBenchmark(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}
	page, readme := read("../../artifacts/bench/README.md"), strings.Join(strings.Fields(read("../../README.md")), " ")
	// figure returns the first number in a column, from the first table that has that column and the row.
	figure := func(row, column string) float64 {
		at := -1
		for line := range strings.Lines(page) {
			cells := strings.Split(line, "|")
			for i, cell := range cells {
				if i > 0 && strings.HasPrefix(strings.TrimSpace(cell), column) {
					at = i
				}
			}
			if len(cells) == 1 {
				at = -1
			} else if at > 0 && strings.TrimSpace(cells[1]) == row {
				n, err := strconv.ParseFloat(regexp.MustCompile(`[\d.]+`).FindString(cells[at]), 64)
				require.NoError(t, err, line)
				return n
			}
		}
		require.Failf(t, "missing figure", "the benchmark's page has no column %q for %s", column, row)
		return 0
	}
	for link, row := range map[string]string{"2% loss": "`link-loss`", "10% loss in bursts": "`link-bursts`"} {
		require.Contains(t, readme, fmt.Sprintf("| %s | %.2f | %.2f | %.2g | %.2g |", link,
			figure(row, "Without BBR"), figure(row, "Starling"), figure(row, "Plain server"), figure(row, "aria2")))
	}
	for claim, row := range map[string]string{"uplinks are weak": "`weak-uplinks`", "share one channel": "`one-channel`"} {
		require.Contains(t, readme, fmt.Sprintf("%s (%.2f against %.2f)", claim, figure(row, "Plain server"), figure(row, "Starling")))
	}
	require.Contains(t, readme, fmt.Sprintf("[sends %.2g kbit/s]", figure("100", "A robot that is not a voter")))
}
