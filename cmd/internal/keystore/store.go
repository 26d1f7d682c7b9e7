// Package keystore creates, opens, rotates and backs up the sealed key files in a swarm directory,
// and tracks which person holds which key. It prompts for passphrases through functions that the
// caller provides.
package keystore

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bounded"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keyagent"
	"github.com/starling-swarm/starling/cmd/internal/phrase"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node/api"
)

// A Store opens and creates the sealed keys of a swarm directory during one command. It remembers
// the passphrases that have worked, so that the user types each only once.
type Store struct {
	// Warn prints a warning.
	Warn func(format string, args ...any)
	// Ask prompts for a passphrase. It fails unless Interactive is true.
	Ask            func(prompt string) ([]byte, error)
	Interactive    bool      // the input is a terminal
	Yes            bool      // the command asks for no confirmation
	Err            io.Writer // receives the responses to a typed passphrase
	CommandLine    string    // the command line, for hints
	PassphraseFile string    // the file that holds the passphrase; empty is none
	Passphrase     []byte    // the passphrase, once it is known
	// Signer is the value of --signer. If it is set, it replaces the file owner.key.
	Signer string
	// Operator replaces the file operator.key, unless it is nil.
	Operator ed25519.PrivateKey

	typed      []byte // the passphrase that the user has typed last, until CacheForLogin uses it
	opened     []OpenedKey
	prefetched []*prefetchedKey // started by OpenAhead
}

// minPassphrase is the minimum length of a new passphrase, in bytes.
const minPassphrase = 8

// givenPassphrase returns the passphrase without prompting. It uses the cached passphrase, or else
// --passphrase-file or the environment. A nil result means that the user must be prompted.
func (s *Store) givenPassphrase() ([]byte, error) {
	if s.Passphrase != nil {
		return s.Passphrase, nil
	}
	if s.PassphraseFile != "" {
		data, err := phrase.ReadFile(s.PassphraseFile)
		if err != nil {
			return nil, fmt.Errorf("read the passphrase: %w", err)
		}
		s.Passphrase = bytes.TrimRight(data, "\r\n")
	} else if p := os.Getenv("STARLING_PASSPHRASE"); p != "" {
		s.Passphrase = []byte(p)
	}
	return s.Passphrase, nil
}

// NewPassphrase returns the passphrase for new keys. If none was given, it prompts twice.
func (s *Store) NewPassphrase() ([]byte, error) {
	p, err := s.givenPassphrase()
	if err == nil && p == nil {
		p, err = s.AskNew("New passphrase for your keys")
		s.typed = p
	} else if s.PassphraseFile != "" {
		p = phrase.Normalize(p)
	}
	if err != nil {
		return nil, err
	}
	return p, CheckLength(p)
}

// AskNew prompts twice for a new passphrase.
func (s *Store) AskNew(prompt string) ([]byte, error) {
	p, err := s.Ask(prompt)
	if err != nil {
		return nil, err
	}
	again, err := s.Ask("Repeat the passphrase")
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(p, again) {
		return nil, problem.Usage("the passphrases do not match; nothing was changed")
	}
	return p, nil
}

// CheckLength returns an error if a new passphrase is too short.
func CheckLength(passphrase []byte) error {
	if n := len(passphrase); n < minPassphrase {
		return problem.Usage(fmt.Sprintf("the passphrase is too short: %d characters, the minimum is %d", n, minPassphrase))
	}
	return nil
}

// Open returns the private key of a role. A cached key needs no passphrase.
func (s *Store) Open(h swarmdir.Dir, role string) (ed25519.PrivateKey, error) {
	if role == trust.RoleOperator && s.Operator != nil {
		return s.Operator, nil
	}
	path, data, err := s.readKey(h, role)
	if err != nil {
		return nil, err
	}
	if key, ok := cached(h, role, data); ok {
		return key, nil
	}
	k, err := s.unsealAs(role, path, data)
	if err == nil {
		s.CacheForLogin(h)
	}
	return k.Key, err
}

// operatorPassphrase returns the passphrase of operator.key, which is also used to encrypt new
// keys. If no known passphrase decrypts that file, it prompts, even if the key is cached.
func (s *Store) operatorPassphrase(h swarmdir.Dir) ([]byte, error) {
	k, err := s.Unseal(h, trust.RoleOperator)
	return k.passphrase, err
}

// OpenedKey is a key file that has been decrypted during this command.
type OpenedKey struct {
	file, passphrase []byte
	Key              ed25519.PrivateKey
	role             string
}

// Unseal opens a role's key with its passphrase, even if the key is cached.
func (s *Store) Unseal(h swarmdir.Dir, role string) (OpenedKey, error) {
	path, data, err := s.readKey(h, role)
	if err != nil {
		return OpenedKey{}, err
	}
	return s.unsealAs(role, path, data)
}

// readKey reads the file of a role's key.
func (s *Store) readKey(h swarmdir.Dir, role string) (path string, data []byte, err error) {
	if err := finishPendingRotation(h, role); err != nil {
		s.Warn("%v", err)
	}
	path = h.KeyFile(role)
	data, err = ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && !safefile.Missing(h.Path(swarmdir.RobotFile)) {
		return "", nil, problem.New(api.Refused, "on the operator's laptop, run: "+s.CommandLine, "this command needs the %s key, which must not be stored on a robot", role)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, problem.New(api.Refused, "run the command on the machine that has the key, or restore the key file from a copy", "%s key not found: %s", role, path)
	}
	if err != nil {
		return "", nil, fmt.Errorf("read the %s key: %w", role, err)
	}
	s.keepPrivate(path)
	return path, data, nil
}

// keepPrivate makes a key file readable by its owner only, and warns if it cannot.
func (s *Store) keepPrivate(path string) {
	open := func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0
	}
	if !open() {
		return
	}
	if err := os.Chmod(path, 0o600); err != nil || open() { // on FAT, chmod can succeed without effect
		s.Warn("other users of this machine can read %s, and its permissions cannot be changed. Move the file to a private disk, or mount the disk with umask=077", path)
		return
	}
	s.Warn("%s was readable by other users of this machine. Changed its mode to 0600", path)
}

func (s *Store) unsealAs(role, path string, data []byte) (OpenedKey, error) {
	k, err := s.unseal(path, data, nil)
	if err == nil && k.role != role {
		return OpenedKey{}, problem.New(api.Usage, "replace the file with the correct key file", "wrong key file: %s contains a key for role %s", path, k.role)
	}
	return k, err
}

// maxPrompts is the number of attempts that the user has to type a passphrase.
const maxPrompts = 3

// unseal decrypts a key file. Key files may have different passphrases. Before prompting, unseal
// therefore tries the given passphrase, every passphrase that has decrypted another file, and the extra
// passphrase also, which may be nil.
func (s *Store) unseal(path string, data, also []byte) (OpenedKey, error) {
	if _, _, err := trust.PublicOf(data); err != nil { // do not prompt for an invalid file
		return OpenedKey{}, fmt.Errorf("open %s: %w", path, err)
	}
	given, err := s.givenPassphrase()
	if err != nil {
		return OpenedKey{}, err
	}
	var known [][]byte
	for _, k := range s.opened {
		if bytes.Equal(k.file, data) {
			return k, nil
		}
		known = append(known, k.passphrase)
	}
	if given != nil {
		known = append(known, phrase.Candidates(given)...)
	}
	if also != nil {
		known = append(known, also)
	}
	var k OpenedKey
	for i, p := range known {
		if slices.ContainsFunc(known[:i], func(q []byte) bool { return bytes.Equal(p, q) }) {
			continue
		}
		if k, err = s.try(path, data, p); !errors.Is(err, trust.ErrPassphrase) {
			return k, err
		}
	}
	switch {
	case len(s.opened) > 0 && !s.Interactive:
		return k, problem.New(api.Usage, "run the command in a terminal to enter each passphrase. To give all keys the same passphrase, run: starling key passwd",
			"%v (the passphrase is correct for another key, so the keys may have different passphrases)", err)
	case len(s.opened) == 0 && given != nil:
		return k, err
	}
	return s.promptAndUnseal(path, data)
}

// promptAndUnseal prompts for the passphrase of a file, up to maxPrompts times.
func (s *Store) promptAndUnseal(path string, data []byte) (OpenedKey, error) {
	for asked := 1; ; asked++ {
		p, err := s.Ask("Passphrase for " + path)
		if err != nil {
			return OpenedKey{}, err
		}
		if k, err := s.try(path, data, p); !errors.Is(err, trust.ErrPassphrase) || asked == maxPrompts {
			s.typed = k.passphrase
			return k, err
		}
		fmt.Fprintln(s.Err, "Wrong passphrase. Try again.")
	}
}

// try decrypts a file with one passphrase. On success it caches the key and the passphrase.
func (s *Store) try(path string, data, passphrase []byte) (OpenedKey, error) {
	key, role, err := s.decrypt(data, passphrase)
	if err != nil {
		return OpenedKey{}, fmt.Errorf("open %s: %w", path, err)
	}
	k := OpenedKey{data, passphrase, key, role}
	s.opened = append(s.opened, k)
	if s.Passphrase == nil {
		s.Passphrase = passphrase
	}
	return k, nil
}

// BuilderKey reads the key that signs provenance, and creates the key on first use. An empty path
// selects the default location. The key has no passphrase, because it authorizes nothing.
func BuilderKey(path string) (ed25519.PrivateKey, error) {
	if path == "" {
		dir, err := swarmdir.Base()
		if err != nil {
			return nil, err
		}
		path = filepath.Join(dir, "builder.key")
	}
	data, err := ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Generate(path, trust.RoleBuilder, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("read the builder key: %w", err)
	}
	key, _, err := trust.OpenKey(data, nil)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return key, nil
}

// Generate creates a key and writes it to path, sealed under passphrase.
func Generate(path, role string, passphrase []byte) (ed25519.PrivateKey, error) {
	key := NewKey()
	return key, writeKey(path, role, key, passphrase)
}

// NewKey generates a key in memory.
func NewKey() ed25519.PrivateKey {
	seed := make([]byte, ed25519.SeedSize)
	rand.Read(seed)
	return ed25519.NewKeyFromSeed(seed)
}

func writeKey(path, role string, key ed25519.PrivateKey, passphrase []byte) error {
	data, err := trust.SealKey(key, role, passphrase)
	if err != nil {
		return err
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("generate a key: %w", err)
	}
	return safefile.Write(path, data, 0o600)
}

// ReadFile returns the content of a key file without decrypting it.
func ReadFile(path string) ([]byte, error) {
	return bounded.ReadFile(path, "a key file", trust.MaxKeyBytes)
}

// UnlockedUntil reports whether a role's key is cached, and until when. It never prompts.
func UnlockedUntil(h swarmdir.Dir, role string) (time.Time, bool) {
	public, err := PublicKey(h.KeyFile(role))
	if err != nil || public.IsZero() {
		return time.Time{}, false
	}
	return keyagent.Expiry(h.Path("keys"), public)
}

// A prefetchedKey is a key file that is being decrypted in the background. Decryption takes half a
// second of CPU time, which can overlap with a build or with waiting for robots.
type prefetchedKey struct {
	file, passphrase []byte

	done chan struct{} // closed when the fields below are set
	key  ed25519.PrivateKey
	role string
	err  error
}

// OpenAhead starts to decrypt a role's key in the background. If the command may still prompt the
// user before using the key, OpenAhead does nothing. Errors are ignored, because Open reports them
// later.
func (s *Store) OpenAhead(h swarmdir.Dir, role string) {
	if !s.Yes {
		return
	}
	if _, is := UnlockedUntil(h, role); is {
		return
	}
	file, err := ReadFile(h.KeyFile(role))
	if err != nil {
		return
	}
	given, err := s.givenPassphrase()
	if err != nil || given == nil {
		return
	}
	a := &prefetchedKey{file: file, passphrase: phrase.Normalize(given), done: make(chan struct{})}
	s.prefetched = append(s.prefetched, a)
	go func() {
		defer close(a.done)
		a.key, a.role, a.err = trust.OpenKey(a.file, a.passphrase)
	}()
}

// decrypt is like trust.OpenKey, but uses a prefetched result if the arguments match.
func (s *Store) decrypt(file, passphrase []byte) (ed25519.PrivateKey, string, error) {
	a, ok := lists.Find(s.prefetched, func(a *prefetchedKey) bool { return bytes.Equal(a.file, file) && bytes.Equal(a.passphrase, passphrase) })
	if !ok {
		return trust.OpenKey(file, passphrase)
	}
	<-a.done
	return a.key, a.role, a.err
}
