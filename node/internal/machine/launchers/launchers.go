// Package launchers recognizes commands that start and outlive other programs, such as "ros2 launch"
// and supervisord. The launcher's process keeps running when one of those programs dies, so a live
// process is no evidence of health.
package launchers

import (
	"bytes"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	// maxScriptBytes is how much of a script is searched.
	maxScriptBytes = 64 << 10
	// maxDepth limits the nesting of "sh -c" strings and scripts.
	maxDepth = 4
)

// A Launcher is a recognized launcher. The zero value means none.
type Launcher struct {
	Name string // as users type it, such as "ros2 launch"
	ROS  bool   // it shuts its nodes down in order only on SIGINT
}

// known maps the command of each launcher to the subcommand that it needs, if any.
var known = map[string]string{
	"ros2": "launch", "roslaunch": "", "mon": "launch",
	"supervisord": "", "circusd": "", "runsvdir": "", "s6-svscan": "", "pm2-runtime": "",
	"process-compose": "", "tmuxinator": "", "tmuxp": "load",
}

var (
	shells = []string{"sh", "bash", "dash", "ash", "zsh", "ksh"}
	// wrappers run the command that follows their own arguments.
	wrappers = []string{
		"exec", "env", "nohup", "setsid", "nice", "ionice", "chrt", "taskset", "stdbuf", "unbuffer", "timeout", "time", "sudo",
		"su", "runuser", "gosu", "tini", "dumb-init", "xvfb-run", "pixi", "conda", "micromamba", "python", "python3",
		"command", "eval", "source", ".", "if", "then", "else", "while", "until", "do", "{", "!",
		"ros_entrypoint.sh", "entrypoint.sh", "env.sh",
	}
	// token matches a comment, a word with its quoted parts, or a separator of shell commands.
	token      = regexp.MustCompile(`#.*|(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s;&|()])+|[;&|()\n]`)
	assignment = regexp.MustCompile(`^\w+=`)
	// slotPrefix matches the usual ways in which a script refers to the release's directory.
	slotPrefix = regexp.MustCompile(`^(\$\{?\w+\}?)?/`)
)

// Find returns the launcher that the command argv starts. It looks through wrappers such as env,
// into "sh -c" strings, and into the shell scripts in release, which may be nil. It is a heuristic:
// it expands no variables.
func Find(argv []string, release fs.FS) Launcher {
	return (&search{release: release, read: map[string]bool{}}).command(argv, 0)
}

type search struct {
	release fs.FS
	read    map[string]bool // scripts that have been searched
	rosOnly bool            // search for the commands that isROS accepts instead
}

func (s *search) command(words []string, depth int) Launcher {
	wrapped := false
	for i, word := range words {
		name := path.Base(word)
		if s.rosOnly && isROS(words[i:]) {
			return Launcher{Name: name, ROS: true}
		}
		if sub, ok := known[name]; ok && !s.rosOnly {
			if sub != "" && !slices.Contains(words[i+1:], sub) {
				break
			}
			return Launcher{Name: strings.TrimSpace(name + " " + sub), ROS: sub == "launch" || name == "roslaunch"}
		}
		if !wrapped && assignment.MatchString(word) {
			continue
		}
		text := s.script(word)
		if text == "" && wrapped && strings.ContainsAny(word, " \n") { // the string of sh -c
			text = word
		}
		if l := s.text(text, depth+1); l.Name != "" {
			return l
		}
		// A script that ends in exec "$@" is a wrapper too.
		if wrapped = wrapped || slices.Contains(shells, name) || slices.Contains(wrappers, name) || strings.Contains(text, "$@"); !wrapped {
			break
		}
	}
	return Launcher{}
}

// text searches each command of shell source text.
func (s *search) text(text string, depth int) Launcher {
	if depth > maxDepth {
		return Launcher{}
	}
	var words []string
	text = strings.NewReplacer("\\\n", " ", `$(dirname "$0")`, ".", "$(dirname $0)", ".").Replace(text)
	for _, t := range token.FindAllString(text+"\n", -1) {
		switch {
		case t[0] == '#':
		case len(t) == 1 && strings.Contains(";&|()\n", t):
			if l := s.command(words, depth); l.Name != "" {
				return l
			}
			words = nil
		default:
			words = append(words, strings.NewReplacer(`"`, "", "'", "").Replace(t))
		}
	}
	return Launcher{}
}

// script returns the start of the release's shell script with this name. It returns "" if there is
// no such script, or if it has been read before.
func (s *search) script(name string) string {
	name = path.Clean(slotPrefix.ReplaceAllString(name, ""))
	if s.release == nil || s.read[name] {
		return ""
	}
	if info, err := fs.Stat(s.release, name); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	s.read[name] = true
	f, err := s.release.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	data, _ := io.ReadAll(io.LimitReader(f, maxScriptBytes)) // a partial script is still searched
	first, _, _ := bytes.Cut(data, []byte("\n"))
	isShell := slices.ContainsFunc(strings.Fields(string(first)), func(w string) bool { return slices.Contains(shells, path.Base(w)) })
	if bytes.HasPrefix(first, []byte("#!")) && isShell || strings.HasSuffix(name, ".sh") {
		return string(data)
	}
	return ""
}

// NeedsSIGINT reports whether the command argv starts a ROS launcher or recorder. These shut down
// cleanly only on SIGINT. It searches like Find.
func NeedsSIGINT(argv []string, release fs.FS) bool {
	return (&search{release: release, read: map[string]bool{}, rosOnly: true}).command(argv, 0).ROS
}

// IsROSProcess reports whether a process with this command line is itself a ROS launcher or
// recorder. It is false for a shell that has started one.
func IsROSProcess(cmdline []string) bool {
	if len(cmdline) > 0 && strings.HasPrefix(path.Base(cmdline[0]), "python") {
		cmdline = cmdline[1:]
		for len(cmdline) > 0 && strings.HasPrefix(cmdline[0], "-") {
			cmdline = cmdline[1:]
		}
	}
	return len(cmdline) > 0 && isROS(cmdline)
}

func isROS(words []string) bool {
	args := words[1:]
	switch path.Base(words[0]) {
	case "roslaunch":
		return true
	case "ros2":
		return slices.Contains(args, "launch") || slices.Contains(args, "bag") && slices.Contains(args, "record")
	case "mon":
		return slices.Contains(args, "launch")
	case "rosbag":
		return slices.Contains(args, "record")
	}
	return false
}
