package keyagent

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

// checkInterval is how often an idle key agent checks its expiry time and its socket.
const checkInterval = time.Second

// An agent holds the unlocked keys. It is used by one goroutine.
type agent struct {
	secret []byte         // in the format of encodeKeys
	public []envelope.Key // the public key of each seed in secret
	folder string         // the directory of the key files
	login  string         // a directory that exists until the user logs out; may be empty
	path   string         // the socket's path
	socket fs.FileInfo
	// now reads the wall clock, which advances while a laptop sleeps. latest is the expiry time on
	// the monotonic clock, which cannot be set back.
	now    func() time.Time
	latest time.Time
}

// Serve runs the key agent. It reads keys from the reader, signals readiness on the writer, and
// serves requests. It returns when the keys expire or are locked, when ctx ends, or when the socket
// or the key directory disappears. If login is not empty, it also returns when that directory
// disappears. Serve disables core dumps and ptrace for the rest of the process's life.
func Serve(ctx context.Context, folder, login string, in io.Reader, out io.Writer) error {
	if err := errors.Join(unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}), disableTracing()); err != nil {
		return fmt.Errorf("disable core dumps and tracing: %w", err)
	}
	return hold(ctx, folder, login, in, out, time.Now)
}

func hold(ctx context.Context, folder, login string, in io.Reader, out io.Writer, now func() time.Time) error {
	h := &agent{folder: folder, login: login, now: now, secret: make([]byte, timeBytes+maxKeys*ed25519.SeedSize+1)}
	_ = unix.Mlock(h.secret) // keep out of swap, if the resource limits allow it
	defer clear(h.secret)
	n, _ := io.ReadFull(in, h.secret) // a short read is expected; the length is checked below
	if n <= timeBytes || (n-timeBytes)%ed25519.SeedSize != 0 {
		return errors.New("no keys received: this internal command is run only by \"starling key cache\"")
	}
	for at := timeBytes; at < n; at += ed25519.SeedSize {
		key := ed25519.NewKeyFromSeed(h.secret[at : at+ed25519.SeedSize])
		h.public = append(h.public, envelope.KeyOf(key))
		clear(key)
	}
	limit := MaxTime
	if login != "" {
		limit = MaxLoginTime
	}
	h.latest = time.Now().Add(min(timeOf(h.secret).Sub(now()), limit))
	l, err := h.listen()
	if err != nil {
		return err
	}
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	if _, err = io.WriteString(out, ready); err == nil {
		err = h.serve(l)
	}
	if ctx.Err() != nil {
		err = nil
	}
	if h.ownsSocket() {
		if gone := os.Remove(h.path); !errors.Is(gone, fs.ErrNotExist) { // Lock may have removed it already
			err = errors.Join(err, gone)
		}
	}
	return err
}

// listen creates the socket, atomically replacing any existing one.
func (h *agent) listen() (l *net.UnixListener, err error) {
	if h.path, err = socketOf(h.folder); err != nil {
		return nil, err
	}
	dir := filepath.Dir(h.path)
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := checkPrivate(dir); err != nil {
		return nil, err
	}
	own := h.path + "." + strconv.Itoa(os.Getpid())
	if err := os.Remove(own); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if l, err = net.ListenUnix("unix", &net.UnixAddr{Name: own}); err != nil {
		return nil, err
	}
	h.socket, err = os.Lstat(own)
	if err = errors.Join(err, os.Chmod(own, 0o600), os.Rename(own, h.path)); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// ownsSocket reports whether the socket path still refers to this agent's socket.
func (h *agent) ownsSocket() bool {
	info, err := os.Lstat(h.path)
	return err == nil && os.SameFile(info, h.socket)
}

// expired reports whether the keys must be erased. They must be erased at their expiry time. They
// must also be erased if the key directory or the key agent's socket is gone, because Lock could
// then no longer reach the key agent.
func (h *agent) expired() bool {
	_, moved := os.Stat(h.folder)
	if moved == nil && h.login != "" {
		_, moved = os.Stat(h.login)
	}
	return !h.now().Before(timeOf(h.secret)) || time.Now().After(h.latest) || moved != nil || !h.ownsSocket()
}

func (h *agent) serve(l *net.UnixListener) error {
	for !h.expired() {
		if err := l.SetDeadline(time.Now().Add(checkInterval)); err != nil {
			return err
		}
		conn, err := l.AcceptUnix()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			continue
		}
		if err != nil {
			return err
		}
		if locked := h.handle(conn); locked {
			break
		}
	}
	return nil
}

// handle serves one request. An invalid or aborted request gets no response and has no effect.
func (h *agent) handle(conn *net.UnixConn) (locked bool) {
	defer conn.Close()
	var request [1 + len(envelope.Key{})]byte
	if checkSameUser(conn) != nil || conn.SetDeadline(time.Now().Add(requestTimeout/2)) != nil {
		return false
	}
	if _, err := io.ReadFull(conn, request[:]); err != nil || h.expired() {
		return false
	}
	var answer net.Buffers
	for i, public := range h.public {
		if public != envelope.Key(request[1:]) {
			continue
		}
		switch request[0] {
		case opUntil:
			answer = net.Buffers{h.secret[:timeBytes]}
		case opKey:
			answer = net.Buffers{h.secret[:timeBytes], h.secret[timeBytes+i*ed25519.SeedSize:][:ed25519.SeedSize]}
		}
	}
	if locked = request[0] == opLock; locked {
		clear(h.secret)
		answer = net.Buffers{{opLock}}
	}
	_, _ = answer.WriteTo(conn) // on failure, the client prompts for the passphrase
	return locked
}
