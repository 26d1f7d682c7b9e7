package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// ErrInUse is returned by Listen when another process is listening on the socket. Stop that
// process, or use another path.
var ErrInUse = errors.New("api: another process is listening on this socket")

// SocketMode is the socket's file mode. Its owner and group may use the API.
const SocketMode = 0o660

// maxSocketPath is the longest unix socket path that all supported systems allow.
const maxSocketPath = 103

// runFolder is the directory for fallback sockets (see Spare). It is on a tmpfs, so it is writable
// even if the disk is not. Only root can create it.
var runFolder = "/run/starling"

// Spare returns the path of the fallback socket for path. A node listens there while it cannot
// create its socket at path, for example on a full disk. A Client for path also tries the fallback.
func Spare(path string) string {
	return filepath.Join(runFolder, strings.ReplaceAll(strings.Trim(strings.TrimPrefix(path, "unix:"), "/"), "/", "-"))
}

// Listen opens the unix socket at path. It replaces a stale socket on which no process listens.
func Listen(ctx context.Context, path string) (net.Listener, error) {
	path = strings.TrimPrefix(path, "unix:")
	if len(path) > maxSocketPath {
		return nil, fmt.Errorf("api: the socket path is too long (%d bytes, the limit is %d): set a shorter path with \"api\" in the configuration (%s)", len(path), maxSocketPath, path)
	}
	if err := removeStaleSocket(ctx, path); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("api: create the socket's directory: %w", err)
	}
	var c net.ListenConfig
	l, err := c.Listen(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("api: listen at %s: %w", path, err)
	}
	if err := os.Chmod(path, SocketMode); err != nil {
		return nil, errors.Join(fmt.Errorf("api: %w", err), l.Close())
	}
	return l, nil
}

// removeStaleSocket removes the socket at path if no process listens on it.
func removeStaleSocket(ctx context.Context, path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("api: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("api: %s exists and is not a socket: move it, or set another path with \"api\" in the configuration", path)
	}
	d := net.Dialer{Timeout: time.Second}
	conn, err := d.DialContext(ctx, "unix", path)
	if err == nil {
		return errors.Join(fmt.Errorf("%w (%s)", ErrInUse, path), conn.Close())
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("api: remove the stale socket: %w", err)
	}
	return nil
}
