package outcome

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
)

// cannotRun and notFound are the shell's exit codes for a program that it cannot execute.
const cannotRun, notFound = 126, 127

// OutOfMemory is the diagnosis for a payload that the OOM killer ended.
const OutOfMemory = "out of memory"

// Diagnose returns a likely cause of an exit, short enough for a health report, or "" if it finds
// none. code and left are the fields of an install.Exit, and program is the payload's executable, if known.
func Diagnose(code int, left, program string) string {
	switch {
	case code == 0 && left != "":
		return "the program daemonized; it must stay in the foreground"
	case code == 0:
		return "the program exited, but must keep running"
	case (code == cannotRun || code == notFound) && program != "":
		return diagnoseExec(program)
	}
	return ""
}

// diagnoseExec returns why the system cannot execute an existing program, or "".
func diagnoseExec(program string) string {
	head, err := bounded.ReadHead(program, executable.HeadBytes)
	if err != nil {
		return ""
	}
	name, x := filepath.Base(program), executable.Of(head)
	switch needs := cmp.Or(x.Interpreter, x.Loader); {
	case x.Windows:
		return name + " has Windows line endings; convert them to LF"
	case !x.RunsOn(runtime.GOOS + "/" + runtime.GOARCH):
		return fmt.Sprintf("%s is built for %s, not %s", name, strings.TrimPrefix(x.Platform, "linux/"), runtime.GOARCH)
	case needs != "" && fsutil.Missing(needs):
		return fmt.Sprintf("%s needs %s, which is missing", name, needs)
	}
	return ""
}

const (
	// logTailBytes is how much of the end of a log is searched. A long stack trace may follow the
	// error message.
	logTailBytes = 32 << 10
	// MaxSaid is the length, in bytes, up to which a line is guaranteed to be quoted whole.
	MaxSaid = 160
	// MaxLine is the maximum length of a line that is quoted as a cause, in bytes.
	MaxLine = 1000
)

// SummarizeLog returns the most significant line at the end of a log, or "". The parameter from is
// a byte offset. Output before that offset is ignored, unless the log has been rotated in the
// meantime. Paths inside the slot are made relative, and secrets are replaced.
func SummarizeLog(log string, from int64, slot string, secrets *redact.Redactor) (string, error) {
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
	margin := min(from, int64(secrets.Margin())) // a secret may begin before the tail
	data, err := io.ReadAll(io.NewSectionReader(in, from-margin, margin+logTailBytes))
	if err != nil {
		return "", err
	}
	tail := secrets.Part(string(data), min(int(margin), len(data)), len(data))
	line := strings.ReplaceAll(significantLine(tail), slot+"/", "")
	return Printable(Shorten(line)), nil
}

// tracePrefixes lists the prefixes of lines that language runtimes print after an error message,
// such as stack frames and hints.
var tracePrefixes = []string{
	" ", "\t", "at ", "}", "]", // stack frames and fields of an error
	"goroutine ", "created by ", "exit status ", "[signal ", // Go
	"note: ", "Node.js v", "Aborted", "Segmentation fault", // Rust, Node.js, the shell
	"exit code: ", // podman-compose
}

func isTrace(line string) bool {
	call := strings.HasSuffix(line, ")") && strings.Contains(line, "(") && !strings.Contains(line, " ") // main.(*nav).start(0x0)
	return call || slices.ContainsFunc(tracePrefixes, func(begin string) bool { return strings.HasPrefix(line, begin) })
}

// significantLine returns the last line that is not part of a stack trace. If there is no such
// line, it returns the last line.
func significantLine(text string) string {
	lines := strings.Split(strings.TrimRight(text, " \t\r\n"), "\n")
	for i := len(lines) - 1; i >= 0; i-- {
		line := strings.TrimRight(lines[i], " \t\r")
		if what, is := strings.CutPrefix(line, "  what():  "); is { // the message of a C++ exception
			return what
		}
		if line != "" && !isTrace(line) {
			return line
		}
	}
	return lines[len(lines)-1]
}

// enginePrefix matches the text that container engines and runtimes print before the reason.
var enginePrefix = regexp.MustCompile(`^.*unable to start container ("?[0-9a-f]{64}"?|process): `)

// Shorten rewrites the verbose errors of the dynamic loader and of container engines.
func Shorten(line string) string {
	line = enginePrefix.ReplaceAllString(line, "")
	_, library, is := strings.Cut(line, "error while loading shared libraries: ")
	if library, is2 := strings.CutSuffix(library, ": cannot open shared object file: No such file or directory"); is && is2 {
		return "shared library " + library + " not found"
	}
	// /lib/libc.so.6: version `GLIBC_2.38' not found (required by bin/nav)
	library, rest, is := strings.Cut(line, ": version `")
	version, program, is2 := strings.Cut(rest, "' not found (required by ")
	if is && is2 {
		return fmt.Sprintf("%s needs %s, not found in %s", path.Base(strings.TrimSuffix(program, ")")), version, path.Base(library))
	}
	return line
}

var colours = regexp.MustCompile(`\x1b\[[0-9;:]*m`)

// Printable returns line without colours or control characters, cut to MaxLine bytes.
func Printable(line string) string {
	return strings.TrimSpace(human.OneLine(colours.ReplaceAllString(line, ""), MaxLine))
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
