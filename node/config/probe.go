package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	machine "github.com/starling-swarm/starling/node/update"

	"github.com/starling-swarm/starling/artifacts/human"
)

// diagnose checks whether the probe can work on this machine. If the probe can never succeed, the
// second result (never) is the reason, and the first result (key) is the configuration key at
// fault. The third result (yet) holds warnings about less serious problems. For a good probe,
// both the reason and the warnings are empty.
func (p *Probe) diagnose(c *Component) (key, never, yet string) {
	if key, never = p.diagnoseStatic(); never != "" {
		return key, never, ""
	}
	switch {
	case len(p.Exec) > 0:
		key, never = "exec", p.commandProblem(c)
	case filepath.IsAbs(p.File):
		never, yet = p.fileProblem()
	}
	warnings := []string{yet}
	least, end := cmp.Or(c.MinHealthy, machine.DefaultMinHealthy), cmp.Or(c.HealthyDeadline, machine.DefaultHealthyDeadline)
	if p.Every > end-least {
		warnings = append(warnings, fmt.Sprintf("with \"every: %s\", the probe runs only once in a trial of %s, when the program starts: set a shorter interval", p.Every, end))
	}
	if p.Timeout >= end {
		warnings = append(warnings, fmt.Sprintf("timeout %s is not shorter than the trial (%s), so the probe cannot detect a hung program: set a shorter timeout", p.Timeout, end))
	}
	return key, never, strings.TrimPrefix(strings.Join(warnings, "; "), "; ")
}

// diagnoseStatic is the part of diagnose that does not depend on the machine.
func (p *Probe) diagnoseStatic() (key, never string) {
	switch {
	case p.File == "" && (p.Contains != "" || p.MaxAge != 0):
		return "file", "\"contains\" and \"max_age\" require the key \"file\": move them to a separate file probe"
	case p.MaxAge < 0:
		return "max_age", "max_age is negative: set the maximum age of the file, such as max_age: 10s"
	case p.HTTP != "":
		return "http", p.urlProblem()
	}
	return "file", ""
}

// isUnsplit reports whether a command's first word is really a program and its arguments, and not a
// path with a space.
func isUnsplit(name string) bool {
	words := strings.Fields(name)
	if len(words) < 2 {
		return false
	}
	_, err := exec.LookPath(words[0])
	return err == nil || strings.Contains(name, " -")
}

func unsplitCommandProblem(argv []string) string {
	return fmt.Sprintf("%q is a single string, but a command is a list of arguments: use [%s]", argv[0], strings.Join(append(strings.Fields(argv[0]), argv[1:]...), ", "))
}

// shellReference matches a leading tilde and references to variables.
var shellReference = regexp.MustCompile(`^~|\$\{?([A-Z][A-Z0-9_]+)\}?`)

// expansionProblem explains a reference in the probe's file that is not expanded, or returns "".
func (p *Probe) expansionProblem() string {
	for _, m := range shellReference.FindAllStringSubmatch(p.File, -1) {
		if !slices.Contains([]string{"STARLING_DATA", "STARLING_CACHE", "STARLING_SLOT", "STARLING_COMPONENT"}, m[1]) {
			return m[0] + " is not expanded: use an absolute path, or a path relative to $STARLING_DATA"
		}
	}
	return ""
}

// urlProblem explains why the probe's URL is invalid, or returns "".
func (p *Probe) urlProblem() string {
	good := func(text string) bool {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return false
		}
		port, err := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
		return err == nil && port > 0
	}
	whole := "http://" + p.HTTP
	if strings.HasPrefix(p.HTTP, ":") {
		whole = "http://127.0.0.1" + p.HTTP
	}
	switch {
	case good(p.HTTP):
		return ""
	case !strings.HasPrefix(p.HTTP, "http") && !strings.Contains(p.HTTP, "://") && good(whole):
		return fmt.Sprintf("%q does not start with http://: use %s", p.HTTP, whole)
	}
	return fmt.Sprintf("%q is not a valid HTTP URL: expected a URL such as http://127.0.0.1:8080/healthz", p.HTTP)
}

// commandProblem explains why the probe's command cannot run. It returns "" if the command can run,
// or if a release provides the command.
func (p *Probe) commandProblem(c *Component) string {
	name := p.Exec[0]
	if isUnsplit(name) {
		return unsplitCommandProblem(p.Exec)
	}
	if !strings.Contains(name, "/") {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Sprintf("%q not found in PATH: install it, use its absolute path, or use ./%[1]s if it is part of the release", name)
		}
		return ""
	}
	if !filepath.IsAbs(name) || strings.HasPrefix(name, c.Dir+"/") {
		return ""
	}
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return fmt.Sprintf("%v: install the program, or add it to the release and use ./%s", err, filepath.Base(name))
	case err != nil: // the node may have more permissions than the caller
		return ""
	case info.IsDir():
		return name + " is a directory: expected the path of a program"
	case info.Mode()&0o111 == 0:
		return name + " is not executable: chmod +x " + human.ShellQuote(name)
	}
	return ""
}

// fileProblem checks the probe's file. If the probe can never succeed with that file, the first
// result is the reason. If only the file's directory is missing, the second result is a warning.
func (p *Probe) fileProblem() (never, yet string) {
	if info, err := os.Stat(p.File); err == nil && info.IsDir() && p.Contains != "" {
		return p.File + " is a directory, but \"contains\" can only check a file", ""
	}
	for dir := filepath.Dir(p.File); ; dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		switch {
		case err == nil && !info.IsDir():
			return fmt.Sprintf("%s cannot exist, because %s is not a directory: choose another path", p.File, dir), ""
		case err == nil && dir != filepath.Dir(p.File):
			return "", fmt.Sprintf("the directory of %s does not exist yet: create it, unless the program does", p.File)
		case err == nil, errors.Is(err, fs.ErrPermission), dir == filepath.Dir(dir):
			return "", ""
		}
	}
}
