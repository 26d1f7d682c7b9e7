package outcome

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/starling-swarm/starling/artifacts/executable"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
)

// cannotRun and notFound are the shell's exit codes for a program that it cannot execute.
const cannotRun, notFound = 126, 127

// OutOfMemory is the diagnosis for a payload that the OOM killer ended.
const OutOfMemory = "out of memory"

// Diagnose returns a likely cause of an exit, short enough for a health report, or "" if it finds
// none. program is the payload's executable, if known.
func Diagnose(e Exit, program string) string {
	switch {
	case e.Code == 0 && e.Left != "":
		return "the program daemonized; it must stay in the foreground"
	case e.Code == 0:
		return "the program exited, but must keep running"
	case (e.Code == cannotRun || e.Code == notFound) && program != "":
		return diagnoseExec(program)
	}
	return ""
}

// diagnoseExec returns why the system cannot execute an existing program, or "".
func diagnoseExec(program string) string {
	f, err := os.Open(program)
	if err != nil {
		return ""
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, executable.HeadBytes))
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
