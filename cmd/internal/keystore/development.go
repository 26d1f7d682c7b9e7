package keystore

import (
	"os"
	"path/filepath"
)

// DevelopmentFile is an empty file that marks the directory of a development swarm.
const DevelopmentFile = "development"

// IsDevelopment reports whether dir is the directory of a development swarm.
func IsDevelopment(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, DevelopmentFile))
	return err == nil
}
