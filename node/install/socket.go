package install

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/node/internal/machine/programsocket"
)

const noSocket = "the program may be unable to reach the node"

// Socket returns the path at which the component's program expects its node: $STARLING_SOCKET.
func (s *slots) Socket() string { return programsocket.Path(s.dir) }

// Socket returns $STARLING_SOCKET, which only the node's user can reach. The script may pass it on.
func (d *Script) Socket() string { return programsocket.Path(d.cfg.Root) }

// socketVariable returns the assignment that names Socket.
func (s *slots) socketVariable() string { return programsocket.Variable + "=" + s.Socket() }

// shareSocket gives the Unix group of the program's user access to Socket, in place of any other group.
func (s *slots) shareSocket(gid uint32) error {
	if err := programsocket.CreateDirs(s.Socket()); err != nil || os.Getuid() != 0 {
		return err
	}
	return programsocket.Share(s.Socket(), int(gid))
}

// socketMount returns the directory that a container mounts to reach Socket, or "" if it is missing. A mount
// of the socket itself would be useless after a restart of the node.
func (s *slots) socketMount() string {
	dir := filepath.Dir(s.Socket())
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return ""
	}
	return dir
}
