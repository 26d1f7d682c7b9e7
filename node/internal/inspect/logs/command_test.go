package logs

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/model"
)

// double creates a fake log command that runs script on a printer's file, "$log".
func double(t *testing.T, name, script string) (string, *printer) {
	p := newPrinter(t)
	p.print("")
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\nlog='"+p.path+"'\n"+script), 0o700))
	return path, p
}

func TestJournal(t *testing.T) {
	program, p := double(t, "journalctl", `[ -e "$log" ] || { echo No journal files were opened >&2; exit 1; }
for a; do case $a in
--lines=*) exec tail -n "${a#*=}" "$log";;
--cursor=*) exec awk -F'"' -v c="${a#*=}" '$4 >= c' "$log";;
esac; done; cat "$log"`)
	entry := func(message string) {
		p.next++
		p.print(fmt.Sprintf(`{"__CURSOR":"s=a;i=%05d","__REALTIME_TIMESTAMP":"1700000000000000","MESSAGE":%s}`+"\n", p.next, message))
	}
	s := NewSource(install.Log{Unit: "nav.service", Program: program})
	f := follow(t, s, 2)
	require.Empty(t, f.news())
	entry(`"one"`)
	entry(`[27,91,50,74,255]`)
	entry(`null`)
	require.Equal(t, []string{"one", `\x1b[2J\xff`, message(nil)}, f.news())
	require.Equal(t, model.LogLine{Text: message(nil), UnixMillis: 1700000000000}, follow(t, s, 1).page().Lines[0])
	none := follow(t, s, 0)
	require.Empty(t, none.news())
	var want []string
	for i := range 300 {
		want = append(want, fmt.Sprint("entry ", i))
		entry(fmt.Sprintf("%q", want[i]))
	}
	require.Equal(t, want, f.news())
	require.Equal(t, want, none.news())
	require.Empty(t, f.news())

	require.NoError(t, os.Remove(p.path))
	require.Equal(t, "cannot read the log: journalctl No journal files were opened: exit status 1", f.page().Unread)
	entry(`"after a boot"`)
	require.Equal(t, []string{"-- lines may have been skipped: the journal no longer contains the last line that was read", "after a boot"}, f.news())
}

func TestContainer(t *testing.T) {
	program, p := double(t, "podman", `[ -e "$log" ] || { echo Error: no such container >&2; exit 125; }
case $3 in
--tail) tail -n "$4" "$log";;
--since) awk -v t="${4%%.*}" '$1 >= t' "$log";;
*) cat "$log";;
esac`)
	line := func(second int, text string) string {
		p.print(time.Unix(int64(second), 5e8).UTC().Format("2006-01-02T15:04:05.000000000Z ") + text + "\n")
		return text
	}
	s := NewSource(install.Log{Container: "starling-app-a", Program: program})
	f := follow(t, s, 2)
	require.Empty(t, f.news())
	var want []string
	for i := range 400 { // many lines share a timestamp, also across pages
		want = append(want, line(100+i/150, fmt.Sprint("line ", i)))
	}
	require.Equal(t, want, f.news())
	require.Empty(t, f.news())
	late := follow(t, s, 2) // starts among lines that share a timestamp
	require.Equal(t, want[398:], late.news())
	want = []string{line(102, "same time"), line(103, "")}
	require.Equal(t, want, f.news())
	require.Equal(t, want, late.news())

	var kept strings.Builder
	s.Export(t.Context(), func(_ string, fill func(io.Writer) error) { require.NoError(t, fill(&kept)) })
	require.Equal(t, 402, strings.Count(kept.String(), "\n"))

	require.NoError(t, os.Remove(p.path))
	require.Contains(t, f.page().Unread, "Error: no such container")
	line(200, "anew")
	require.Equal(t, []string{"-- lines may have been skipped: the container was recreated, or its log was rotated", "anew"}, f.news())
}
