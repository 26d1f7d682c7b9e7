// Package programsocket defines the files through which a component's program reaches its node:
//
//	COMPONENT/api          only the node's user and the program's group may enter it
//	COMPONENT/api/v1       open to all; a container mounts it, so any user in the container has access
//	COMPONENT/api/v1/sock  the socket, which each start of the node replaces
//
// The node's user owns all three, so a program cannot redirect the node with a symlink.
package programsocket

import (
	"errors"
	"os"
	"path/filepath"
)

// Variable names the socket in a program's environment.
const Variable = "STARLING_SOCKET"

// Mode is the socket's file mode. The outer directory restricts the access.
const Mode = 0o666

// Path returns the socket of the component whose slots are in dir.
func Path(dir string) string { return filepath.Join(dir, "api", "v1", "sock") }

func outerDir(socket string) string { return filepath.Dir(filepath.Dir(socket)) }

// CreateDirs creates the directories of a socket, unless they exist.
func CreateDirs(socket string) error {
	inner := filepath.Dir(socket)
	if info, err := os.Stat(inner); err == nil && info.Mode().Perm() == 0o755 { // the disk may be read-only
		return nil
	}
	if err := os.MkdirAll(inner, 0o700); err != nil {
		return err
	}
	return os.Chmod(inner, 0o755) //nolint:gosec // see the package comment
}

// Share lets a Unix group use a socket, in place of any other group. Only root may call it.
func Share(socket string, gid int) error {
	return errors.Join(os.Chown(outerDir(socket), -1, gid), os.Chmod(outerDir(socket), 0o710)) //nolint:gosec // a directory
}
