package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// A repository is a clone of Starling.
type repository struct{ root string }

// path converts a slash-separated name in the repository to a path on the host.
func (r repository) path(name string) string { return filepath.Join(r.root, filepath.FromSlash(name)) }

// output runs a program in the root, with additional variables. It returns the standard output even
// if the program fails.
func (r repository) output(env []string, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = r.root, append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", program, strings.Join(args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimRight(string(out), "\n"), err
}

// An origin is the date and the maintainer that a package states.
type origin struct {
	time       time.Time
	maintainer string // "NAME <ADDRESS>"
}

// origin returns the time and the author of the last commit. getenv may override them with Debian's
// usual variables. If it overrides all of them, git is not needed.
func (r repository) origin(getenv func(string) string) (origin, error) {
	fields := []string{getenv("SOURCE_DATE_EPOCH"), getenv("DEBFULLNAME"), getenv("DEBEMAIL")}
	for i, format := range []string{"%ct", "%an", "%ae"} {
		if fields[i] != "" {
			continue
		}
		logged, err := r.output(nil, "git", "log", "-1", "--no-show-signature", "--format="+format)
		if err != nil {
			return origin{}, fmt.Errorf("read the last commit: %w\nhint: build in a clone of the repository", err)
		}
		fields[i] = cmp.Or(logged, "unknown")
	}
	seconds, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil {
		return origin{}, fmt.Errorf("SOURCE_DATE_EPOCH is not a number of seconds: %w", err)
	}
	return origin{time.Unix(seconds, 0).UTC(), fields[1] + " <" + fields[2] + ">"}, nil
}
