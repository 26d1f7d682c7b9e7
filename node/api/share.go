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

// ErrGroup is wrapped by the errors of Share. To fix such an error, correct the setting api_group
// or create the Unix group that it names.
var ErrGroup = errors.New("api: the group may not use the socket")

// Share gives a local group access to the socket at path and to its directory. The Server for the
// socket must set Options.Shared.
func Share(path, group string) error {
	path = strings.TrimPrefix(path, "unix:")
	if runtime.GOOS != "linux" {
		return fmt.Errorf("%w: this operating system cannot identify the user of a socket connection", ErrGroup)
	}
	g, err := user.LookupGroup(group)
	if err != nil {
		return fmt.Errorf("%w: %w; to create the group, run: sudo groupadd %s", ErrGroup, err, human.ShellQuote(group))
	}
	gid, err := strconv.Atoi(g.Gid)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	if err := errors.Join(os.Chown(path, -1, gid), os.Chmod(path, SocketMode)); err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	return allowTraversal(filepath.Dir(path), gid)
}

// allowTraversal lets the group traverse dir, unless all users already can. The files in dir keep
// their own modes.
func allowTraversal(dir string, gid int) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	if mode := info.Mode().Perm(); mode&0o001 == 0 {
		err = errors.Join(os.Chown(dir, -1, gid), os.Chmod(dir, mode&^0o070|0o010))
	}
	for up := filepath.Dir(dir); err == nil && up != "/"; up = filepath.Dir(up) {
		if info, err = os.Stat(up); err == nil && info.Mode().Perm()&0o001 == 0 {
			err = fmt.Errorf("other users may not enter %s: set a socket path that all users can access, such as \"api: /run/starling.sock\"", up)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGroup, err)
	}
	return nil
}

// callerKey is the context key for the caller's user ID, an int.
type callerKey struct{}

func withCaller(ctx context.Context, c net.Conn) context.Context {
	if uid, ok := peerUID(c); ok {
		return context.WithValue(ctx, callerKey{}, uid)
	}
	return ctx
}

// groupRoutes lists the POST routes that the socket's group may use:
//   - routes that the robot's own program needs (gate, conditions, metrics)
//   - routes that are authorized by a signature (halt, decisions, withdrawals)
//   - room, which only reads but has an input that is too large for a URL
//
// All other POST routes are restricted to the machine's owner: root, or the user that runs the
// node. A program is trusted no more than the network. It could otherwise bypass the update lock
// and roll back to a vulnerable release (rollback), make root read any file (import), or use up
// disk space and remove images that other robots need (store, packs).
var groupRoutes = []string{"/v1/gate", "/v1/conditions", "/v1/halt", "/v1/decisions", "/v1/withdrawals", "/v1/room", "/v1/metrics"}

// authorize rejects requests that members of the socket's group may not send.
func (s *Server) authorize(next http.Handler) http.Handler {
	if s.opts.Component != "" {
		return s.restrictToProgram(next)
	}
	if !s.opts.Shared {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, owner := callerOf(r); !owner && r.Method != http.MethodGet && !slices.Contains(groupRoutes, r.URL.Path) {
			s.fail(w, &Problem{
				Schema: ProblemSchema, Code: Refused, Reason: "permission denied: this request requires root or the user that runs the node; other users may only read the status and use the update lock and conditions",
				Next: "run the command again with sudo", status: http.StatusForbidden,
			})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// callerOf returns the caller's user name. The result owner reports whether the caller is root or
// the user that runs the node. If the system does not identify the caller, the name is "nobody".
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

// leaseOwner returns the name under which the caller holds a lease on the update lock. Each user in
// the socket's Unix group has a separate namespace for these names, so that no such user can
// release another user's lease.
func (s *Server) leaseOwner(r *http.Request, name string) string {
	caller, owner := callerOf(r)
	if !s.opts.Shared || owner || name == caller || strings.HasPrefix(name, caller+".") {
		return name
	}
	return caller + "." + name
}
