package keystore

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/keyagent"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
	"github.com/starling-swarm/starling/node"
)

// IsDevelopment reports whether dir is the directory of a development swarm.
func IsDevelopment(dir string) bool {
	return node.IsDevelopment(filepath.Join(dir, "node"))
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
	if err := Cache(context.Background(), h, time.Now().Add(life), login, keys...); err != nil {
		s.Warn("cannot cache the keys: %v", err)
		return
	}
	fmt.Fprintf(s.Err, "The keys of this development swarm are cached %s, or until you run: starling key forget\n", until)
}

// Cache starts a key agent that holds keys until the given time, and outlives this command. If login is
// not empty, the agent also ends when that directory disappears.
func Cache(ctx context.Context, h swarmdir.Dir, until time.Time, login string, keys ...ed25519.PrivateKey) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the starling executable: %w", err)
	}
	folder, err := filepath.Abs(h.Path("keys"))
	if err != nil {
		return err
	}
	holder := exec.CommandContext(context.WithoutCancel(ctx), self, "key", "hold", folder)
	if login != "" {
		holder.Args = append(holder.Args, login)
	}
	return keyagent.Start(ctx, holder, folder, until, keys...)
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
	if k, ok := lists.Find(s.opened, func(k OpenedKey) bool { return bytes.Equal(k.file, data) }); ok {
		return k.Key, true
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
