package outcome

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/node/internal/text"
)

const (
	// lastWordsBytes is how much of the end of a log is looked at: a trace of calls may stand
	// below what went wrong.
	logTailBytes = 32 << 10
	// MaxSaid bounds Exit.Said, in bytes.
	MaxSaid = 160
	// exitTextBytes is how much of a health report Text may take; whoever passes it on fills
	// the rest with words of its own.
	exitTextBytes = 64
)

// lastWords is what tells most of what the log says at its end, from offset from on; empty if
// there is nothing. A log that is shorter than that was trimmed meanwhile. Names of files in
// the slot are as in the release.
func SummarizeLog(log string, from int64, slot string) (string, error) {
	in, err := os.Open(log)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return "", err
	}
	if st.Size() < from {
		from = 0
	}
	from = max(from, st.Size()-logTailBytes)
	data, err := io.ReadAll(io.NewSectionReader(in, from, logTailBytes))
	if err != nil {
		return "", err
	}
	line := strings.ReplaceAll(significantLine(string(data)), slot+"/", "")
	return Printable(Shorten(line)), nil
}

// traces begin the lines that programming languages write below what went wrong: where it was
// called, and how the runtime can be told to say more.
var tracePrefixes = []string{
	" ", "\t", "at ", "}", "]", // calls, and the fields of an error
	"goroutine ", "created by ", "exit status ", "[signal ", // Go
	"note: ", "Node.js v", "Aborted", "Segmentation fault", // Rust, Node.js, the shell
	"exit code: ", // podman-compose
}

func isTrace(line string) bool {
	call := strings.HasSuffix(line, ")") && strings.Contains(line, "(") && !strings.Contains(line, " ") // main.(*nav).start(0x0)
	return call || slices.ContainsFunc(tracePrefixes, func(begin string) bool { return strings.HasPrefix(line, begin) })
}

// telling is the last line that is no trace, or if there is none the last line.
func significantLine(text string) string {
	lines := strings.Split(strings.TrimRight(text, " \t\r\n"), "\n")
	for i := len(lines) - 1; i >= 0; i-- {
		line := strings.TrimRight(lines[i], " \t\r")
		if what, is := strings.CutPrefix(line, "  what():  "); is { // of a C++ exception
			return what
		}
		if line != "" && !isTrace(line) {
			return line
		}
	}
	return lines[len(lines)-1]
}

// notStartedBy is what engines and their runtimes say before they come to the reason.
var enginePrefix = regexp.MustCompile(`^.*unable to start container ("?[0-9a-f]{64}"?|process): `)

// brief says in few words what the system's loader, or an engine, says in many.
func Shorten(line string) string {
	line = enginePrefix.ReplaceAllString(line, "")
	_, library, is := strings.Cut(line, "error while loading shared libraries: ")
	if library, is2 := strings.CutSuffix(library, ": cannot open shared object file: No such file or directory"); is && is2 {
		return library + " is not here (a shared library)"
	}
	// /lib/libc.so.6: version `GLIBC_2.38' not found (required by bin/nav)
	library, rest, is := strings.Cut(line, ": version `")
	version, program, is2 := strings.Cut(rest, "' not found (required by ")
	if is && is2 {
		return fmt.Sprintf("%s needs %s, which %s here lacks", path.Base(strings.TrimSuffix(program, ")")), version, path.Base(library))
	}
	return line
}

var colours = regexp.MustCompile(`\x1b\[[0-9;:]*m`)

// plain returns a printable line without colours, of at most MaxSaid bytes, for reports.
func Printable(line string) string {
	return strings.TrimSpace(text.Plain(colours.ReplaceAllString(line, ""), MaxSaid))
}

func LastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

func FirstLine(b []byte) string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(b), []byte("\n"))
	return string(line[:min(len(line), 200)])
}

// Summarize returns the line of a program's output that best explains its failure.
func Summarize(output string) string { return Printable(Shorten(significantLine(output))) }
