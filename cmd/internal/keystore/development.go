package keystore

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keyagent"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// DevelopmentFile is an empty file that marks the directory of a development swarm.
const DevelopmentFile = "development"

// IsDevelopment reports whether dir is the directory of a development swarm.
func IsDevelopment(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, DevelopmentFile))
	return err == nil
}

// CacheForLogin puts the keys of a development swarm into the key cache, if the user has just typed
// their passphrase. A failure is only a warning, because the next command can prompt again.
func (s *Store) CacheForLogin(h swarmdir.Dir) {
	passphrase := s.typed
	if s.typed = nil; passphrase == nil || !IsDevelopment(h.Path()) {
		return
	}
	var keys []ed25519.PrivateKey
	for _, role := range []string{trust.RoleOperator, trust.RoleOwner} {
		if key, ok := s.openWithoutPrompt(h, role, passphrase); ok {
			keys = append(keys, key)
		}
	}
	// The system removes the runtime directory when the user's last session ends.
	login, life, until := os.Getenv("XDG_RUNTIME_DIR"), keyagent.MaxLoginTime, "until you log out"
	if !filepath.IsAbs(login) || safefile.Missing(login) {
		login, life, until = "", keyagent.MaxTime, "for 24 hours"
	}
	folder, err := filepath.Abs(h.Path("keys"))
	self, unknown := os.Executable()
	if ctx := context.Background(); errors.Join(err, unknown) == nil {
		err = keyagent.Start(ctx, exec.CommandContext(ctx, self, "key", "hold", folder, login), folder, time.Now().Add(life), keys...)
	}
	if err = errors.Join(err, unknown); err != nil {
		s.Warn("cannot cache the keys: %v", err)
		return
	}
	fmt.Fprintf(s.Err, "The keys of this development swarm are cached %s, or until you run: starling key forget\n", until)
}

// openWithoutPrompt returns a role's key, unless it is missing or has another passphrase and is not cached.
func (s *Store) openWithoutPrompt(h swarmdir.Dir, role string, passphrase []byte) (ed25519.PrivateKey, bool) {
	data, err := ReadFile(h.KeyFile(role))
	if err != nil {
		return nil, false
	}
	if key, ok := cached(h, role, data); ok {
		return key, true
	}
	if i := slices.IndexFunc(s.opened, func(k OpenedKey) bool { return bytes.Equal(k.file, data) }); i >= 0 {
		return s.opened[i].Key, true
	}
	k, err := s.try(h.KeyFile(role), data, passphrase)
	return k.Key, err == nil
}

// cached returns the key of a role's key file, if it is in the key cache.
func cached(h swarmdir.Dir, role string, file []byte) (ed25519.PrivateKey, bool) {
	public, is, err := trust.PublicOf(file)
	if err != nil || is != role {
		return nil, false
	}
	return keyagent.Key(h.Path("keys"), public)
}
