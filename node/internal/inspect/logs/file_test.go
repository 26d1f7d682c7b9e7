package logs

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/internal/inspect/logtext"
	"github.com/starling-swarm/starling/node/model"
)

// A follower reads pages as starling logs does. It renders gaps as "-- TEXT".
type follower struct {
	t      *testing.T
	source Source
	q      model.LogsRequest
}

func follow(t *testing.T, s Source, last int) *follower {
	return &follower{t, s, model.LogsRequest{Lines: last, PageBytes: MinPageBytes}}
}

func (f *follower) page() model.LogPage {
	a := Read(f.t.Context(), &f.q, []Stream{{Name: "app", Source: f.source}})
	f.q.Cursors = a.Cursors()
	return a.Logs[0]
}

func texts(l model.LogPage) (out []string) {
	for _, line := range l.Lines {
		if line.Gap {
			line.Text = "-- " + line.Text
		}
		out = append(out, line.Text)
	}
	return out
}

func (f *follower) news() (out []string) {
	for {
		l := f.page()
		require.Empty(f.t, l.Unread)
		if out = append(out, texts(l)...); !l.More {
			return out
		}
	}
}

// A printer writes a program's log and rotates it as package install does.
type printer struct {
	t           *testing.T
	path        string
	next, turns int
}

func newPrinter(t *testing.T) *printer {
	return &printer{t: t, path: filepath.Join(t.TempDir(), "log")}
}

func (p *printer) print(text string) {
	f, err := os.OpenFile(p.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(p.t, err)
	_, err = f.WriteString(text)
	require.NoError(p.t, err)
	require.NoError(p.t, f.Close())
}

// count prints the next n numbers, and returns them.
func (p *printer) count(n int) (lines []string) {
	for range n {
		lines, p.next = append(lines, fmt.Sprintf("line %d", p.next)), p.next+1
	}
	p.print(strings.Join(lines, "\n") + "\n")
	return lines
}

func (p *printer) rotate(limit int) {
	data, err := os.ReadFile(p.path)
	require.NoError(p.t, err)
	if len(data) >= limit {
		p.turns++
		require.NoError(p.t, os.WriteFile(p.path+".1", data[len(data)-limit:], 0o600))
		require.NoError(p.t, os.Chtimes(p.path+".1", time.Time{}, time.Unix(int64(p.turns), 0)))
		require.NoError(p.t, os.Truncate(p.path, 0))
	}
}

func TestLastLinesSpanBothFilesAndManyPages(t *testing.T) {
	p := newPrinter(t)
	early := follow(t, file(p.path), 5)
	require.Empty(t, early.news(), "there is no file yet")
	all := p.count(9000)
	require.Equal(t, all, early.news())
	p.rotate(80_000)
	all = append(all, p.count(3)...)
	for _, n := range []int{1, 3, 4, 7000} {
		require.Equal(t, all[len(all)-n:], follow(t, file(p.path), n).news(), n)
	}
	none := follow(t, file(p.path), 0)
	require.Empty(t, none.news())
	require.Equal(t, p.count(2), none.news())
}

func TestFollowingLosesNothingInARotation(t *testing.T) {
	p := newPrinter(t)
	p.count(500)
	f := follow(t, file(p.path), 1)
	f.news()
	want := p.count(500)
	p.rotate(8000)
	require.Equal(t, append(want, p.count(700)...), f.news())
}

// For any timing of writes and reads, lines arrive in order, and every skipped line is marked by a
// gap.
func TestFollowingMarksSkippedLines(t *testing.T) {
	r, p := rand.New(rand.NewPCG(1, 2)), newPrinter(t)
	f, next, told, gaps := follow(t, file(p.path), 0), 0, false, 0
	f.page()
	for range 600 {
		p.count(1 + r.IntN(150))
		p.rotate(6000)
		for n := r.IntN(30) / 20 * r.IntN(12); n > 0; n-- {
			for _, line := range texts(f.page()) {
				number, whole := strings.CutPrefix(line, "line ")
				if strings.HasPrefix(line, "-- ") {
					told, gaps = true, gaps+1
				} else if !whole {
					require.True(t, told, "%q: only a rotation cuts a line", line)
				} else {
					require.True(t, told || number == strconv.Itoa(next), "%s after %d", line, next-1)
					next, _ = strconv.Atoi(number)
					next, told = next+1, false
				}
			}
		}
	}
	require.Greater(t, p.turns, 50)
	require.Positive(t, gaps)
	require.Less(t, gaps, p.turns, "most rotations lose nothing")
}

func TestFollowingRepeatedLinesAndATruncatedLog(t *testing.T) {
	p := newPrinter(t)
	p.print(strings.Repeat("again\n", 500))
	f := follow(t, file(p.path), 0)
	f.news()
	p.print(strings.Repeat("again\n", 600))
	p.rotate(6000)
	require.Equal(t, "-- "+unsure, f.news()[0])
	require.Equal(t, p.count(5), f.news())
	require.NoError(t, os.WriteFile(p.path, []byte("anew\n"), 0o600))
	require.Equal(t, []string{"-- " + skipped, "anew"}, f.news())
}

func TestUnterminatedAndOverlongLines(t *testing.T) {
	p := newPrinter(t)
	touch := func(ago time.Duration) { require.NoError(t, os.Chtimes(p.path, time.Time{}, time.Now().Add(-ago))) }
	p.print("first\nlast words")
	f := follow(t, file(p.path), 5)
	require.Equal(t, []string{"first", "last words"}, f.news())
	p.print("\nhal")
	touch(-partialLineDelay / 2)
	require.Empty(t, f.news(), "the rest may be on its way")
	p.print("f\nprompt: ")
	touch(time.Minute)
	require.Equal(t, []string{"half", "prompt: "}, f.news())
	p.print("\n" + strings.Repeat("x", 1<<20))
	require.Equal(t, []string{logtext.Sanitize(strings.Repeat("x", 1<<20))}, f.news())
	p.print(strings.Repeat("x", 1<<20) + "\nafter\n")
	require.Equal(t, []string{"after"}, f.news())

	p.print(strings.Repeat("flood\n", maxScanBytes/5))
	news := f.news()
	require.Contains(t, news[0], "KiB were skipped")
	require.Len(t, news, 1+linesAfterJump)
	p.print(strings.Repeat("x", 2*maxScanBytes))
	require.Contains(t, follow(t, file(p.path), 5).news()[0], "earlier lines are omitted")
}

func TestUnreadableLogIsReported(t *testing.T) {
	p := newPrinter(t)
	require.NoError(t, syscall.Mkfifo(p.path, 0o600))
	l := follow(t, file(p.path), 5).page()
	require.True(t, l.Failed)
	require.Contains(t, l.Unread, "is not a regular file")

	f := follow(t, file(p.path+"2"), 5)
	mark, _, _ := strings.Cut(f.page().Cursor, " ")
	for _, nonsense := range []string{"x", "true 0 -5 0 0"} {
		f.q.Cursors["app"] = mark + " " + nonsense
		require.Contains(t, f.page().Unread, errCursor.Error())
	}
}

func TestRing(t *testing.T) {
	r := NewRing()
	r.Add("one")
	r.Add("two\a")
	f := follow(t, r, 1)
	require.Equal(t, []string{`two\x07`}, f.news())
	for range 1000 {
		r.Add(strings.Repeat("x", 480))
	}
	news := f.news()
	require.Len(t, news, 1+RingBytes/512)
	require.Contains(t, news[0], "488 lines were skipped")
	again := NewRing()
	again.Add("started")
	f.source = again
	require.Equal(t, []string{"-- the daemon was restarted; its last lines before the restart may be missing", "started"}, f.news())

	p := newPrinter(t)
	f.source = file(p.path)
	want := p.count(100)[100-linesAfterJump:]
	news = f.news()
	require.Contains(t, news[0], "has moved to "+p.path)
	require.Equal(t, want, news[1:])
}
