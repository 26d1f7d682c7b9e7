package install

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// engines are the programs that run containers, by their command line. Both understand all that is asked of
// them here.
var engines = []string{"podman", "docker"}

const (
	// engineTimeout bounds what asks, starts or removes, and loadTimeout what copies an image.
	engineTimeout = 2 * time.Minute
	loadTimeout   = time.Hour
)

// An engine is one of them.
type engine struct {
	name string // as configured
	path string
	by   Launcher
	env  []string
}

// engine returns the engine for releases that are a single container.
func (d *DirSlot) engine() (*engine, error) {
	all, err := d.engineChoice(manifest.ContainerDriver).candidates()
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// findEngines returns those of the named programs that are installed.
func findEngines(names []string, by Launcher) (found []*engine) {
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			found = append(found, &engine{name: name, path: path, by: by})
		}
	}
	return found
}

// run returns what a command of the engine wrote.
func (e *engine) run(ctx context.Context, timeout time.Duration, in io.Reader, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var out bytes.Buffer
	stderr := &tail{max: MaxStderr}
	if err := e.call(ctx, in, &out, stderr, args...); err != nil {
		said := string(stderr.data)
		if strings.Contains(said, syscall.ENOSPC.Error()) {
			err = syscall.ENOSPC
		}
		words := complaint(said)
		return "", fmt.Errorf("%s (%s %s: %w)", words, filepath.Base(e.path), args[0], err) // a report has room for the first words
	}
	return strings.TrimSpace(out.String()), nil
}

// preamble is what engines say around the reason.
var preamble = regexp.MustCompile(`(?m)^(Run|See) '.* --help'.*|^(docker: |Error: |Error response from daemon: )+`)

// complaint is the reason in what an engine wrote.
func complaint(said string) string {
	return plain(brief(lastLine(preamble.ReplaceAllString(said, ""))))
}

// answers says why the engine does not work: docker's daemon starts after this one, or not at all.
func (e *engine) answers(ctx context.Context) error {
	if _, err := e.ask(ctx, "ps", "--quiet"); err != nil {
		return refuse(err.Error(), ErrUnable, ErrLater)
	}
	return nil
}

func (e *engine) call(ctx context.Context, in io.Reader, out, errOut io.Writer, args ...string) error {
	return e.by.run(ctx, job{argv: append([]string{e.path}, args...), env: e.env, quiet: true, stdin: in, stdout: out, stderr: errOut})
}

// ask is a short command of the engine.
func (e *engine) ask(ctx context.Context, args ...string) (string, error) {
	return e.run(ctx, engineTimeout, nil, args...)
}

// output is what a container wrote last.
func (e *engine) output(ctx context.Context, container string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, engineTimeout)
	defer cancel()
	out := &tail{max: MaxStdout}
	err := e.call(ctx, nil, out, out, "logs", "--tail", "1000", container)
	return string(out.data), err
}

// A containerImage is what lies in a slot whose release is a container: see bundle.ContainerDriver.
type containerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

const containerList = "manifest.json"

// maxDocument bounds the lists and configs of container images, as registries do: a program may have any
// file of such a name.
const maxDocument = 4 << 20

func readDocument(path string, into any) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return json.NewDecoder(io.LimitReader(f, maxDocument)).Decode(into)
}

// imagesIn reads which container images lie in a folder.
func imagesIn(dir string) (all []containerImage, err error) {
	return all, readDocument(filepath.Join(dir, containerList), &all)
}

// containerIn is the container that a slot holds; nil is none.
func containerIn(dir string) *containerImage {
	all, err := imagesIn(dir)
	if err != nil || len(all) != 1 || len(all[0].RepoTags) != 1 || !strings.HasPrefix(all[0].RepoTags[0], "localhost/starling:") {
		return nil
	}
	return &all[0]
}

func (i *containerImage) tag() string { return i.RepoTags[0] }

// id returns the digest of a compose image's config. It is the image's ID, except in Docker's
// containerd store.
func (i *containerImage) id() string { return strings.TrimSuffix(filepath.Base(i.Config), ".json") }

// knows reports whether the engine has an image of that name, or ID.
func (e *engine) knows(ctx context.Context, image string) bool {
	_, err := e.ask(ctx, "image", "inspect", "--format", "{{.Id}}", image)
	return err == nil
}

// load gives the engine the images in a folder. podman copies them to a temporary file first, which a cut would
// leave in /var/tmp: it gets a folder that the next load clears.
func (d *DirSlot) load(ctx context.Context, e engine, dir string, all []containerImage) (err error) {
	tmp := filepath.Join(d.dir, "loading")
	if err := errors.Join(os.RemoveAll(tmp), os.Mkdir(tmp, 0o700)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	e.env = []string{"TMPDIR=" + tmp}
	r, w := io.Pipe()
	packed := make(chan error, 1)
	go func() { // ends when the engine has read all, or has ended
		err := pack(w, dir, all)
		packed <- err
		w.CloseWithError(err)
	}()
	_, err = e.run(ctx, loadTimeout, r, "load")
	r.CloseWithError(io.ErrClosedPipe)
	if bad := <-packed; bad != nil && !errors.Is(bad, io.ErrClosedPipe) {
		return bad // the engine only saw its input end
	}
	return err
}

// pack writes the images as podman load and docker load read them.
func pack(to io.Writer, dir string, all []containerImage) error {
	w := tar.NewWriter(to)
	names, done := []string{containerList}, map[string]bool{}
	for _, i := range all {
		names = append(append(names, i.Config), i.Layers...)
	}
	for _, name := range names {
		if done[name] || !filepath.IsLocal(name) {
			continue
		}
		done[name] = true
		if err := packFile(w, dir, name); err != nil {
			return err
		}
	}
	return w.Close()
}

func packFile(w *tar.Writer, dir, name string) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: info.Size()}); err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}
