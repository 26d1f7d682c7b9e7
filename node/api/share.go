package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/manifest"
)

// ErrGroup is wrapped by Share's complaints: correct api_group, or make the group.
var ErrGroup = errors.New("api: the group may not use the socket")

// Share lets a group of this machine use the socket at path, and reach it in its folder. A
// Server for it needs Options.Shared.
func Share(path, group string) error {
	path = strings.TrimPrefix(path, "unix:")
	if runtime.GOOS != "linux" {
		return fmt.Errorf("%w: this system does not say who calls", ErrGroup)
	}
	g, err := user.LookupGroup(group)
	if err != nil {
		return fmt.Errorf("%w: %w; make it with: sudo groupadd %s", ErrGroup, err, human.ShellQuote(group))
	}
	gid, err := strconv.Atoi(g.Gid)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	if err := errors.Join(os.Chown(path, -1, gid), os.Chmod(path, SocketMode)); err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	return letThrough(filepath.Dir(path), gid)
}

// letThrough lets a group pass through the folder, if not everybody may. What is in it has
// modes of its own.
func letThrough(dir string, gid int) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	if mode := info.Mode().Perm(); mode&0o001 == 0 {
		err = errors.Join(os.Chown(dir, -1, gid), os.Chmod(dir, mode&^0o070|0o010))
	}
	for up := filepath.Dir(dir); err == nil && up != "/"; up = filepath.Dir(up) {
		if info, err = os.Stat(up); err == nil && info.Mode().Perm()&0o001 == 0 {
			err = fmt.Errorf("%s lets nobody through: set a path for the socket that all can reach, such as api: /run/starling.sock", up)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	return nil
}

// callerKey is the context key of who called: an int, the user's id.
type callerKey struct{}

func withCaller(ctx context.Context, c net.Conn) context.Context {
	if uid, ok := userOf(c); ok {
		return context.WithValue(ctx, callerKey{}, uid)
	}
	return ctx
}

// forPrograms are the requests that change something and that the robot's own program needs
// (the gate, the conditions, metrics), or that carry a signature which decides; and the one that only
// looks, but at more than fits into an address (room).
//
// All else is for the machine's owner, root or who runs the node. A program is not trusted
// more than the network is: it could go back to an old release with a known hole, past the
// gate (rollback), have root read any file (import), or take the room and the images that
// other robots need (store, packs).
var forPrograms = []string{"/v1/gate", "/v1/conditions", "/v1/halt", "/v1/decisions", "/v1/room", "/v1/metrics"}

// guard refuses what a member of the socket's group may not do.
func (s *Server) guard(next http.Handler) http.Handler {
	if !s.opts.Shared {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, owner := callerOf(r); !owner && r.Method != http.MethodGet && !slices.Contains(forPrograms, r.URL.Path) {
			s.fail(w, &Problem{
				Schema: ProblemSchema, Code: Refused, Reason: "only this machine's owner may do this; others may look, and use the update lock and the conditions",
				Next: "the same command with sudo", status: http.StatusForbidden,
			})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// callerOf names who called, and says whether that is the machine's owner. Whom the system
// does not name is nobody.
func callerOf(r *http.Request) (name string, owner bool) {
	uid, ok := r.Context().Value(callerKey{}).(int)
	if !ok {
		return "nobody", false
	}
	name = "uid" + strconv.Itoa(uid)
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil && manifest.ValidName(u.Username) {
		name = u.Username
	}
	return name, uid == 0 || uid == os.Geteuid()
}

// owned is the name under which a caller's word at a gate is kept. Each user of the group
// has names of its own, so that nobody releases what another one holds.
func (s *Server) owned(r *http.Request, name string) string {
	caller, owner := callerOf(r)
	if !s.opts.Shared || owner || name == caller || strings.HasPrefix(name, caller+".") {
		return name
	}
	return caller + "." + name
}
