//go:build unix

package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/node"
)

// damages lists the ways in which a disk or a user can damage a file.
var damages = []struct {
	name string
	do   func(path string) error
}{
	{"overwritten", func(path string) error { return rot(path) }},
	{"emptied", func(path string) error { return os.Truncate(path, 0) }},
	{"deleted", os.Remove},
}

// rot overwrites a file with garbage of the same length.
func rot(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.Mode().Type() == fs.ModeSymlink {
		return errors.Join(os.Remove(path), os.Symlink("rotten", path))
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	for at := int64(0); at < info.Size() && err == nil; at += 1 << 10 {
		_, err = f.WriteAt([]byte(strings.Repeat("\xa7rot", 1<<8))[:min(1<<10, info.Size()-at)], at)
	}
	return errors.Join(err, f.Close())
}

// inShort maps the files that are tested with -short to their worst kind of damage.
var inShort = map[string]string{
	"membership": "emptied", "key": "overwritten", "trust": "overwritten", "history": "overwritten", "halt": "overwritten", "slots/app/pid": "deleted", "slots/app/a/run": "emptied",
}

// A robot loses power and one of its files is damaged. After the restart, exactly one instance of
// its program must run. The robot must either rejoin the swarm or name a remedy in its status. This
// command tests every file and prints a table of the outcomes:
//
//	go test -v -run TestOneFileIsDamaged ./cmd/starlingd
func TestOneFileIsDamaged(t *testing.T) {
	slowtest.Skip(t)
	needProc(t)
	if testing.Short() {
		t.Skip("processes that start again and again")
	}
	t.Parallel()
	s := newSwarm(t, 4)
	r := s.robots[0]
	var table strings.Builder
	defer func() { t.Log(table.String()) }()
	table.WriteString("\n| File | | Its program | Then | What was said |\n|---|---|---|---|---|\n")
	for _, file := range r.files() {
		for _, d := range damages {
			if !testing.Verbose() && inShort[file] != d.name || d.name == "emptied" && r.isLink(file) {
				continue
			}
			fmt.Fprintf(&table, "| `%s` | %s | %s |\n", r.cell(file), d.name, s.damaged(r, file, d.do))
		}
	}
}

// files lists the files in the robot's directory, except its socket and the program's output. It
// includes one document of each kind, and only the program from the slot's image.
func (r *robot) files() (out []string) {
	kinds := map[string]bool{}
	root := r.file("state")
	require.NoError(r.t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, path)
		if e.IsDir() {
			if slices.Contains([]string{"slots/app/a", "slots/app/b", "slots/app/data", "slots/app/cache"}, name) {
				return fs.SkipDir
			}
			return err
		}
		kind := filepath.Dir(name)
		if e.Type() == fs.ModeSocket || strings.HasPrefix(name, "docs/") && kinds[kind] {
			return err
		}
		kinds[kind] = true
		out = append(out, name)
		return err
	}))
	return append(out, "slots/app/a/run")
}

func (r *robot) isLink(file string) bool {
	info, err := os.Lstat(r.file("state", file))
	return err == nil && info.Mode().Type() == fs.ModeSymlink
}

// damaged cuts the robot's power, damages a file, restarts the robot and returns the outcome. It
// then restores the robot.
func (s *swarm) damaged(r *robot, file string, do func(string) error) string {
	r.kill()
	r.killPayloads()
	before := r.file("before")
	require.NoError(s.t, copyTree(r.file("state"), before))
	if in := filepath.Dir(r.file("state", file)); filepath.Base(in) == "a" { // an image is read-only
		require.NoError(s.t, errors.Join(os.Chmod(in, 0o755), os.Chmod(r.file("state", file), 0o755)))
	}
	if err := do(r.file("state", file)); err != nil {
		require.ErrorIs(s.t, err, fs.ErrNotExist, file) // the file does not always exist
	}
	began := time.Now()
	r.start("")
	s.until("the program of a robot whose "+file+" is damaged", func() bool { _, runs := r.payload(); return runs })
	took := time.Since(began)
	then, said := "", ""
	s.until("a word of a robot whose "+file+" is damaged", func() bool {
		then, said = s.outcome(r)
		return then != ""
	})
	if then != "back" {
		r.kill()
		r.killPayloads()
		require.NoError(s.t, copyTree(before, r.file("state")))
		r.start("")
		s.until("the robot as before", func() bool { return s.settled("1.0.0") })
	}
	return fmt.Sprintf("after %.1f s | %s | %s", took.Seconds(), then, cmp.Or(r.cell(said), r.complaint()))
}

// outcome returns "back" when the robot has rejoined the swarm, "waits" when its status names a
// remedy, and "" otherwise.
func (s *swarm) outcome(r *robot) (then, said string) {
	if r.ended() {
		require.Contains(s.t, r.log(r.from), "starling", "its daemon has ended without a word")
		return "ended", ""
	}
	st := r.status(s.ctx)
	if st == nil {
		return "", ""
	}
	if i := slices.IndexFunc(st.Warnings, func(w node.Warning) bool { return urgent[w.Code] }); i >= 0 {
		return "waits", st.Warnings[i].Text + "; hint: " + st.Warnings[i].Next
	}
	if st.Joined && s.settled("1.0.0") {
		return "back", ""
	}
	return "", ""
}

// urgent lists the warnings that do not clear on their own.
var urgent = map[string]bool{"halted": true, "alarm": true, "revoked": true, "disk_refuses": true}

// complaint returns the first warning in the daemon's log since its start. It skips gossip warnings
// about the robot having been offline.
func (r *robot) complaint() string {
	for _, m := range regexp.MustCompile(`level=(?:WARN|ERROR) (msg=.*)`).FindAllStringSubmatch(r.log(r.from), -1) {
		if !strings.HasPrefix(m[1], `msg="memberlist`) {
			return r.cell(m[1])
		}
	}
	return ""
}

// digest matches a digest in a file name.
var digest = regexp.MustCompile(`[0-9a-f]{64}`)

// cell formats text as a table cell.
func (r *robot) cell(text string) string {
	return digest.ReplaceAllString(strings.NewReplacer(r.dir+"/", "", "|", "/").Replace(text), "…")
}

// copyTree replaces the directory to with a copy of from.
func copyTree(from, to string) error {
	if err := exec.Command("chmod", "-R", "u+w", to).Run(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		// chmod fails if the directory does not exist yet.
		if _, ok := errors.AsType[*exec.ExitError](err); !ok {
			return err
		}
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	out, err := exec.Command("cp", "-a", from, to).CombinedOutput()
	if err != nil {
		return fmt.Errorf("copy %s: %w: %s", from, err, out)
	}
	return nil
}
