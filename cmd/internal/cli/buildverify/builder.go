package buildverify

import (
	"crypto/ed25519"
	"encoding/hex"
	"path/filepath"

	"github.com/starling-swarm/starling/cmd/internal/keystore"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/cmd/internal/swarmdir"
)

// isLocalBuilder reports whether key, in hexadecimal, is the default builder key of this machine.
// Builder keys have no names, so this is the only builder that can be shown without its hash.
func isLocalBuilder(key string) bool {
	dir, err := swarmdir.Base()
	path := filepath.Join(dir, "builder.key")
	if err != nil || safefile.Missing(path) { // BuilderKey would generate the key
		return false
	}
	local, err := keystore.BuilderKey(path)
	return err == nil && hex.EncodeToString(local.Public().(ed25519.PublicKey)) == key
}
