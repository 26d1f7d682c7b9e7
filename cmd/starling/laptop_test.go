package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/slowtest"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// laptopDamages are ways in which a disk or a user can damage a file.
var laptopDamages = []struct {
	name string
	do   func(path string) error
}{
	{"overwritten", func(path string) error {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, bytes.Repeat([]byte("\xa7rot"), int(info.Size()/4+1))[:info.Size()], info.Mode())
	}},
	{"emptied", func(path string) error { return os.Truncate(path, 0) }},
	{"deleted", os.Remove},
}

// A laptop is an operator's swarm directory. Its commands run in this process.
type laptop struct {
	t   *testing.T
	dir string // holds home, passphrase, app.star
}

func (l *laptop) home() swarmdir.Dir { return swarmdir.Dir(filepath.Join(l.dir, "home")) }

// run runs a command line, and returns its exit code and combined output.
func (l *laptop) run(ctx context.Context, args ...string) (code int, text string) {
	var out bytes.Buffer
	args = append(args, "--dir", string(l.home()), "--passphrase-file", filepath.Join(l.dir, "passphrase"))
	code = run(ctx, args, strings.NewReader(""), &out, &out)
	return code, out.String()
}

func (l *laptop) must(args ...string) string {
	l.t.Helper()
	code, text := l.run(l.t.Context(), args...)
	require.Zero(l.t, code, "%v: %s", args, text)
	return text
}

// waits matches a warning and its hint in the output of "starling status".
var waits = regexp.MustCompile(`(?m)^! (.*\n  hint: .*)`)

// agent starts the agent, calls during once the node has joined, and stops the agent. If the agent
// exits early or cannot join, during is not called, ended is true, and text holds the reason.
func (l *laptop) agent(during func()) (text string, ended bool) {
	ctx, stop := context.WithCancel(l.t.Context())
	defer stop()
	done := make(chan string, 1)
	go func() {
		_, text := l.run(ctx, "agent")
		done <- text
	}()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	over, last := time.After(patience), ""
	for {
		select {
		case text := <-done:
			return text, true
		case <-over:
			require.Fail(l.t, "the agent neither takes part nor says why", "%s", last)
		case <-again.C:
		}
		code, text := l.run(ctx, "status")
		last = text
		switch w := waits.FindStringSubmatch(text); {
		case code == 0 && strings.Contains(text, "\nSeen by "):
			during()
			stop()
			return <-done, false
		case code == 0 && w != nil:
			stop()
			<-done
			return "error: " + w[1], true
		}
	}
}

// newLaptop returns the laptop of a bootstrapped swarm, with a release and all the files that
// commands create.
func newLaptop(t *testing.T) *laptop {
	l := &laptop{t, t.TempDir()}
	require.NoError(t, os.WriteFile(filepath.Join(l.dir, "passphrase"), []byte("correct horse\n"), 0o600))
	app, star := filepath.Join(l.dir, "app"), filepath.Join(l.dir, "app.star")
	require.NoError(t, os.WriteFile(app, []byte("#!/bin/sh\nexec sleep 600\n"), 0o755))
	l.must("init", "orchard", "--profile", "local")
	text, ended := l.agent(func() {
		l.must("release", "build", app, "--version", "1.0", "--run", "app", "-o", star, "--builder-key", filepath.Join(l.dir, "builder.key"))
		l.must("release", "sign", star)
		l.must("release", "import", star)
		l.must("invite", "-o", filepath.Join(l.dir, "invite.json"))
		l.must("bootstrap", "--voters", "1")
		l.must("key", "backup", filepath.Join(l.dir, "backup"))
		l.must("halt", "--reason", "a test")
	})
	require.False(t, ended, text)
	return l
}

// files returns the files in the swarm directory, with only one file from each nested directory.
func (l *laptop) files() (out []string) {
	kinds := map[string]bool{}
	require.NoError(l.t, filepath.WalkDir(string(l.home()), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		name, err := filepath.Rel(string(l.home()), path)
		kind := filepath.Dir(name)
		if strings.Count(name, string(filepath.Separator)) > 1 && kinds[kind] {
			return err
		}
		kinds[kind] = true
		out = append(out, name)
		return err
	}))
	return out
}

// secrets returns the contents of the key files, by name.
func (l *laptop) secrets() map[string]string {
	out := map[string]string{}
	for _, name := range []string{"keys/owner.key", "keys/operator.key", "keys/spare.key", "node/key"} {
		data, err := os.ReadFile(l.home().Path(name))
		if err == nil {
			out[name] = string(data)
		} else if !errors.Is(err, fs.ErrNotExist) {
			require.NoError(l.t, err)
		}
	}
	return out
}

// typed runs the everyday commands. It returns the warnings of "starling status", and the error and
// hint of each command that failed.
func (l *laptop) typed() string {
	var said []string
	try := func(args ...string) string {
		code, text := l.run(l.t.Context(), args...)
		if code != 0 {
			require.Regexp(l.t, `(?s)error: .+\n *hint: .+`, text, "%v says neither what happened nor what to do", args)
			said = append(said, fmt.Sprintf("%s: %s", strings.Join(args[:min(2, len(args))], " "), text[strings.Index(text, "error: ")+7:]))
		}
		return text
	}
	text, ended := l.agent(func() {
		for _, w := range waits.FindAllStringSubmatch(try("status"), -1) {
			if !strings.Contains(w[1], "updates are frozen: a test") { // expected: newLaptop froze updates
				said = append(said, w[1])
			}
		}
		try("halt", "--reason", "a test")
		try("release", "sign", filepath.Join(l.dir, "app.star"))
	})
	if ended {
		require.Regexp(l.t, `(?s)error: .+\n *hint: .+`, text, "the agent says neither what happened nor what to do")
		said = append(said, "agent: "+text[strings.Index(text, "error: ")+7:])
	}
	return strings.Join(said, "; ")
}

// Each file in the operator's directory is damaged in turn, and the everyday commands are run. They
// must succeed, or report the cause and the next step. Damage to one file must not lose another
// key, and no existing key may be replaced by a new one. To run and print all combinations:
//
//	go test -v -run TestLaptopFileIsDamaged ./cmd/starling
func TestLaptopFileIsDamaged(t *testing.T) {
	slowtest.Skip(t)
	if testing.Short() {
		t.Skip("an agent that starts again and again")
	}
	t.Parallel()
	l := newLaptop(t)
	before := l.secrets()
	require.Len(t, before, 4)
	files := l.files()
	rows := make([]string, len(files)*len(laptopDamages))
	t.Run("file", func(t *testing.T) { // waits for the parallel subtests
		for i := range rows {
			file, d := files[i/len(laptopDamages)], laptopDamages[i%len(laptopDamages)]
			if !testing.Verbose() && i/len(laptopDamages)%len(laptopDamages) != i%len(laptopDamages) {
				continue // one kind of damage for each file
			}
			t.Run(digits.ReplaceAllString(file, "")+" "+d.name, func(t *testing.T) {
				t.Parallel()
				rows[i] = fmt.Sprintf("| `%s` | %s | %s |", digits.ReplaceAllString(file, "…"), d.name, l.damaged(t, file, d.do, before))
			})
		}
	})
	t.Logf("\n| File | | What came of it |\n|---|---|---|\n%s", strings.Join(slices.DeleteFunc(rows, func(r string) bool { return r == "" }), "\n"))
}

// damaged damages one file in a copy of the laptop, and returns how the commands reacted.
func (l *laptop) damaged(t *testing.T, file string, do func(string) error, before map[string]string) string {
	dir, err := os.MkdirTemp("", "laptop") // a socket's path must be short
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	c := &laptop{t, filepath.Join(dir, "copy")}
	require.NoError(t, os.CopyFS(c.dir, os.DirFS(l.dir)))
	require.NoError(t, do(c.home().Path(file)))
	if file != "node/ports" { // another copy may use these ports
		require.NoError(t, os.Remove(c.home().Path("node", "ports")))
	}
	damaged := c.secrets()[file]
	said := c.typed()
	for name, key := range before {
		if now := c.secrets()[name]; name != file {
			require.Equal(t, key, now, "%s is another", name)
		} else if now != key { // restoring the key from its copy is allowed
			require.Equal(t, damaged, now, "%s was made anew", name)
		}
	}
	said = strings.NewReplacer(c.dir+"/", "", "\n  hint:", "; hint:", "\nhint:", "; hint:", "\n", " ", "|", "/").Replace(said)
	return cmp.Or(strings.TrimSpace(said), "all goes on")
}

// digits matches a digest in a file name.
var digits = regexp.MustCompile(`[0-9a-f]{64}`)
