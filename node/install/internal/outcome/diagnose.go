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

// cannotRun and notFound are what a shell ends with when it cannot start a program.
const cannotRun, notFound = 126, 127

// outOfMemory is why a payload has ended that the kernel killed for it.
const OutOfMemory = "it took more memory than it may have"

// why says what somebody who reads "exit status 127" far away has to look for, as short as
// a health report needs it; empty if nothing but the program's own words tells.
func Diagnose(e Exit, program string) string {
	switch {
	case e.Code == 0 && e.Left != "":
		return "went to the background; it must stay in the foreground"
	case e.Code == 0:
		return "ended without an error; it must keep running"
	case (e.Code == cannotRun || e.Code == notFound) && program != "":
		return diagnoseExec(program)
	}
	return ""
}

// notStarted looks for what keeps the system from running a program that is there.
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
		return name + " has Windows' line ends; save it with Unix ones"
	case !x.RunsOn(runtime.GOOS + "/" + runtime.GOARCH):
		return fmt.Sprintf("%s is built for %s, this is %s", name, strings.TrimPrefix(x.Platform, "linux/"), runtime.GOARCH)
	case needs != "" && fsutil.Missing(needs):
		return fmt.Sprintf("%s needs %s, which is not here", name, needs)
	}
	return ""
}
