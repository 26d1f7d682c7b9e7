package daemon

import (
	"errors"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
)

// allowTraversal lets all users enter the state directory and the directories between it and a
// component's directory, so that a program with its own user can reach its slot. The node's files
// are protected by their own modes. Directories outside the state directory are not changed.
func allowTraversal(state, component string) {
	state, err := filepath.Abs(state)
	for dir := component; err == nil && strings.HasPrefix(dir, state+"/"); {
		dir = filepath.Dir(dir)
		localfs.AllowTraversal(dir)
	}
}

// hideSecrets keeps other users from reading a configuration file that has environment values or
// webhook settings. Members of api_group keep read access, because the starling command finds the
// node's socket in this file. c is the file's content.
func hideSecrets(file string, c *config.Config, log *slog.Logger) {
	secret := c.Alerts.Webhook != ""
	for _, comp := range c.Components {
		secret = secret || len(comp.Env) > 0
	}
	info, err := os.Stat(file)
	if !secret || err != nil || info.Mode()&0o004 == 0 {
		return
	}
	mode := info.Mode() &^ 0o007
	if g, unknown := user.LookupGroup(c.APIGroup); unknown == nil {
		gid, _ := strconv.Atoi(g.Gid) // always a number on Unix
		err = os.Chown(file, -1, gid)
	}
	if err = errors.Join(err, os.Chmod(file, mode)); err != nil {
		log.Warn("other users can read the configuration, which has environment values or a webhook", "err", err)
		return
	}
	log.Info("made the configuration unreadable for other users, because it has environment values or a webhook", "path", file)
}
