package robotenv

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/node/install/internal/fsutil"
	"github.com/starling-swarm/starling/node/internal/inspect/redact"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
)

const (
	// Folder is the subdirectory of a component's directory that holds the files below.
	Folder = "starling-config"
	// lastFile holds the Config of the last start.
	lastFile = "last.json"
	// hostFile is the settings file of a program that runs on the host. The program's user owns it.
	hostFile = "settings.json"
	// mountedFile is the settings file of containers, whose users are not known on the host. Its mode
	// lets them read it through a bind mount. On the host, only this process's user can enter its
	// directory.
	mountedFile = "private/settings.json"

	// maxLastBytes bounds lastFile. JSON may need six bytes for one byte of a value.
	maxLastBytes = 1 << 20
)

// A Reader describes the program that reads a settings file. The zero value is a process of this
// process's user.
type Reader struct {
	// UID is the program's user. It is ignored unless this process runs as root.
	UID uint32
	// Container is set if the file is mounted into containers.
	Container bool
	// AtBoot is set if the program may start before the node, so that the file must survive a power cut.
	AtBoot bool
}

func (r Reader) fileName() string {
	if r.Container {
		return mountedFile
	}
	return hostFile
}

// A Store keeps the files of one component. One goroutine calls Save; any may call the other methods.
type Store struct {
	dirs []string // in the order in which they are tried
	log  *slog.Logger
	last atomic.Pointer[Config]
}

// Open reads the Config of the last start in the component's directory. The directory spare, which
// may be empty, receives the files while the disk is full or read-only.
func Open(componentDir, spare string, log *slog.Logger) *Store {
	s := &Store{dirs: []string{filepath.Join(componentDir, Folder)}, log: log}
	if spare != "" {
		s.dirs = append(s.dirs, spare)
	}
	s.last.Store(&Config{})
	for _, dir := range s.dirs { // a file in the spare directory is the newer one
		var c Config
		switch err := fsutil.ReadJSON(filepath.Join(dir, lastFile), maxLastBytes, &c); {
		case err == nil:
			s.last.Store(&c)
		case !isAbsent(err) && !errors.Is(err, io.EOF): // a power cut may empty a file without values
			log.Warn("cannot read the settings of the program's last start", "err", err)
		}
	}
	return s
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// Last returns the Config of the last start.
func (s *Store) Last() Config { return *s.last.Load() }

// Plan returns c with the File that Save will normally write.
func (s *Store) Plan(c Config, r Reader) Config {
	if c.File = ""; !c.isEmpty() {
		c.File = filepath.Join(s.dirs[0], r.fileName())
	}
	return c
}

// Redactor returns the Redactor for the secrets of the last start and of c.
func (s *Store) Redactor(c Config) *redact.Redactor {
	return redact.New(append(s.Last().SecretValues(), c.SecretValues()...)...)
}

// DropsSecret reports whether the last start had a secret that c lacks.
func (s *Store) DropsSecret(c Config) bool {
	kept := c.SecretValues()
	return slices.ContainsFunc(s.Last().SecretValues(), func(v string) bool { return !slices.Contains(kept, v) })
}

// Save writes the settings file for a start, and makes c the last Config. It returns c with the File
// that it has written. Failures are only logged, because the program also gets the values as variables.
// Unchanged files are not written, and files without values are not synced.
func (s *Store) Save(c Config, variables map[string]string, r Reader) Config {
	last := s.Last()
	if c.isEmpty() && last.isEmpty() {
		return Config{}
	}
	sync := len(c.Values) > 0 || len(last.Values) > 0
	settings := file{name: r.fileName(), mode: 0o400, uid: os.Getuid(), sync: sync || r.AtBoot}
	if r.Container {
		settings.mode = 0o444
	} else if settings.uid == 0 {
		settings.uid = int(r.UID)
	}
	content := Settings{c.Robot, c.Swarm, map[string]string{}, variables}
	maps.Copy(content.Labels, c.Labels) // programs get {} and not null
	c.File = s.put(settings, content)
	s.remove(Reader{Container: !r.Container}.fileName(), "")
	s.put(file{name: lastFile, mode: 0o600, uid: os.Getuid(), sync: sync}, c)
	s.last.Store(&c)
	return c
}

// put writes a file to the first directory that accepts it, and removes its other copies. It returns
// the file's path, or "" after a failure.
func (s *Store) put(f file, content any) (path string) {
	var data bytes.Buffer
	out := json.NewEncoder(&data)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	err := out.Encode(content)
	for i := 0; err == nil && path == "" && i < len(s.dirs); i++ {
		if err := f.write(s.dirs[i], data.Bytes()); err != nil {
			s.log.Warn("cannot write a file with the program's settings", "err", err)
		} else {
			path = filepath.Join(s.dirs[i], f.name)
		}
	}
	s.remove(f.name, path)
	return path
}

// remove removes all copies of a file except keep, and the temporary files that a power cut has left.
func (s *Store) remove(name, keep string) {
	for _, dir := range s.dirs {
		path := filepath.Join(dir, name)
		err := durable.Sweep(filepath.Dir(path))
		if path != keep && !fsutil.Missing(path) {
			err = errors.Join(err, os.Remove(path), durable.SyncDir(filepath.Dir(path))) // the file may hold an old secret
		}
		if err != nil && !isAbsent(err) {
			s.log.Warn("cannot remove a file with outdated settings", "err", err)
		}
	}
}

// A file describes how one of the Store's files is written.
type file struct {
	name string
	mode fs.FileMode
	uid  int
	sync bool
}

// write atomically replaces the file in dir, unless it is up to date.
func (f file) write(dir string, data []byte) error {
	path := filepath.Join(dir, f.name)
	if f.holds(path, data) {
		return nil
	}
	fill := func(out *os.File) error {
		if _, err := out.Write(data); err != nil || f.uid == os.Getuid() {
			return err
		}
		return out.Chown(f.uid, -1)
	}
	return durable.Retry(path, func() error {
		if err := localfs.MkdirAll(dir); err != nil {
			return err
		}
		if sub := filepath.Dir(path); sub != dir {
			if err := errors.Join(durable.MkdirAll(sub, 0o700), os.Chmod(sub, 0o700)); err != nil {
				return err
			}
		}
		if !f.sync {
			return replaceUnsynced(path, f.mode, fill)
		}
		if err := durable.Replace(path, f.mode, fill); err != nil {
			return err
		}
		return durable.SyncDir(filepath.Dir(dir)) // dir may be new
	})
}

func (f file) holds(path string, data []byte) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode() != f.mode || info.Size() != int64(len(data)) || int(info.Sys().(*syscall.Stat_t).Uid) != f.uid {
		return false
	}
	old, err := os.ReadFile(path)
	return err == nil && bytes.Equal(old, data)
}

// replaceUnsynced is like durable.Replace, except that the file may not survive a power cut.
func replaceUnsynced(path string, mode fs.FileMode, fill func(*os.File) error) error {
	out, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // durable.Sweep knows this pattern
	if err != nil {
		return err
	}
	if err = errors.Join(fill(out), out.Chmod(mode), out.Close()); err == nil {
		err = os.Rename(out.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(out.Name()))
	}
	return nil
}
