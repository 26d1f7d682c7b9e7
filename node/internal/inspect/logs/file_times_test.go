package logs

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/inspect/logtimes"
	"github.com/starling-swarm/starling/node/model"
)

// printAt prints text at the given Unix second.
func (p *printer) printAt(second int64, text string) {
	p.print(text)
	require.NoError(p.t, os.Chtimes(p.path, time.Time{}, time.Unix(second, 0)))
}

// timed returns the last n lines, each after its Unix second, which is 0 if the line has no time.
func (p *printer) timed(n int) (out []string) {
	for f, more := follow(p.t, file(p.path), n), true; more; {
		page := f.page()
		for _, l := range page.Lines {
			out = append(out, fmt.Sprint(l.UnixMillis/1000, " ", l.Text))
		}
		more = page.More
	}
	return out
}

func TestLinesOfAFileHaveTimes(t *testing.T) {
	p := newPrinter(t)
	p.printAt(10, "old\n")
	require.Equal(t, []string{"0 old"}, p.timed(9), "the log of an older version has no index")

	r := logtimes.NewRecorder(p.path)
	record := func(second int64, text string) {
		p.printAt(second, text)
		require.NoError(t, r.Record())
	}
	record(20, "a\n")
	record(20, "b\n")
	record(30, "c")
	record(40, "d\n")
	p.printAt(50, "not recorded yet\n")
	require.Equal(t, []string{"0 old", "20 a", "20 b", "40 cd", "50 not recorded yet"}, p.timed(9))

	r = logtimes.NewRecorder(p.path) // the daemon restarts
	record(60, "e\n")
	require.Equal(t, []string{"40 cd", "0 not recorded yet", "60 e"}, p.timed(3))

	p.rotate(len("b\ncd\nnot recorded yet\ne\n"))
	require.Equal(t, []string{"0 e"}, p.timed(1), "the index belongs to the previous rotation")
	require.NoError(t, r.Record())
	record(70, "first\n")
	require.Equal(t, []string{"20 b", "40 cd", "0 not recorded yet", "60 e", "70 first"}, p.timed(9))

	for _, second := range []int64{80, 90} { // as echo f >/dev/stderr does
		require.NoError(t, os.Truncate(p.path, 0))
		record(second, "f\n")
		require.Equal(t, []string{"60 e", fmt.Sprint(second, " f")}, p.timed(2))
	}

	require.NoError(t, os.WriteFile(p.path+".times", make([]byte, 100), 0o600))
	require.Equal(t, []string{"0 e", "0 f"}, p.timed(2), "a power cut has damaged the index")
}

func TestAFullIndexKeepsTheTimesOfAllLinesThatCanBeRequested(t *testing.T) {
	p := newPrinter(t)
	r := logtimes.NewRecorder(p.path)
	var want []string
	for i := range int64(2 * model.MaxLogLines) {
		p.printAt(i+1, "x\n")
		require.NoError(t, r.Record())
		want = append(want, fmt.Sprint(i+1, " x"))
	}
	require.Equal(t, want[model.MaxLogLines:], p.timed(model.MaxLogLines))
	require.Equal(t, "0 x", p.timed(2 * model.MaxLogLines)[0])
}
