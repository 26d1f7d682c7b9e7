package unlocked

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

// lookEvery is how often a holder that nobody asks looks at the clock and at its socket.
const lookEvery = time.Second

// A holder has the keys. One goroutine owns it.
type holder struct {
	secret []byte         // as handOver has it
	public []envelope.Key // of each seed in it
	folder string         // of the key files
	path   string         // of the socket
	socket fs.FileInfo
	// now reads the wall clock, which goes on while a laptop sleeps. latest is by the clock
	// that nobody can set back.
	now    func() time.Time
	latest time.Time
}

// Hold is the life of the holder: it reads keys from in, says on out that it is ready, and answers
// until the time is over, it is locked, ctx ends, or its socket or the folder of keys is gone.
// From its call on the process leaves no core dump, and cannot be traced by its user.
func Hold(ctx context.Context, folder string, in io.Reader, out io.Writer) error {
	if err := errors.Join(unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}), untraceable()); err != nil {
		return fmt.Errorf("keep the keys out of dumps: %w", err)
	}
	return hold(ctx, folder, in, out, time.Now)
}

func hold(ctx context.Context, folder string, in io.Reader, out io.Writer, now func() time.Time) error {
	h := &holder{folder: folder, now: now, secret: make([]byte, timeBytes+maxKeys*ed25519.SeedSize+1)}
	_ = unix.Mlock(h.secret) // out of swap, where the user's limits allow it
	defer clear(h.secret)
	n, _ := io.ReadFull(in, h.secret) // it ends early: the length is judged
	if n <= timeBytes || (n-timeBytes)%ed25519.SeedSize != 0 {
		return errors.New("no keys were handed over: this is run by starling key unlock")
	}
	for at := timeBytes; at < n; at += ed25519.SeedSize {
		key := ed25519.NewKeyFromSeed(h.secret[at : at+ed25519.SeedSize])
		h.public = append(h.public, envelope.KeyOf(key))
		clear(key)
	}
	h.latest = time.Now().Add(min(timeOf(h.secret).Sub(now()), MaxTime))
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
	if h.reachable() {
		if gone := os.Remove(h.path); !errors.Is(gone, fs.ErrNotExist) { // who locks removes it too
			err = errors.Join(err, gone)
		}
	}
	return err
}

// listen puts a socket in the place of whatever is there, in one step.
func (h *holder) listen() (l *net.UnixListener, err error) {
	if h.path, err = socketOf(h.folder); err != nil {
		return nil, err
	}
	dir := filepath.Dir(h.path)
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := private(dir); err != nil {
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

// reachable reports whether the socket is still this holder's.
func (h *holder) reachable() bool {
	info, err := os.Lstat(h.path)
	return err == nil && os.SameFile(info, h.socket)
}

// over reports whether the keys are to be forgotten: also when nobody could lock them any more.
func (h *holder) over() bool {
	_, moved := os.Stat(h.folder)
	return !h.now().Before(timeOf(h.secret)) || time.Now().After(h.latest) || moved != nil || !h.reachable()
}

func (h *holder) serve(l *net.UnixListener) error {
	for !h.over() {
		if err := l.SetDeadline(time.Now().Add(lookEvery)); err != nil {
			return err
		}
		conn, err := l.AcceptUnix()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			continue
		}
		if err != nil {
			return err
		}
		if locked := h.answer(conn); locked {
			break
		}
	}
	return nil
}

// answer serves one request. Who asks amiss, or leaves early, gets nothing and harms nothing.
func (h *holder) answer(conn *net.UnixConn) (locked bool) {
	defer conn.Close()
	var request [1 + len(envelope.Key{})]byte
	if sameUser(conn) != nil || conn.SetDeadline(time.Now().Add(patience/2)) != nil {
		return false
	}
	if _, err := io.ReadFull(conn, request[:]); err != nil || h.over() {
		return false
	}
	var answer net.Buffers
	for i, public := range h.public {
		if public != envelope.Key(request[1:]) {
			continue
		}
		switch request[0] {
		case askUntil:
			answer = net.Buffers{h.secret[:timeBytes]}
		case askKey:
			answer = net.Buffers{h.secret[:timeBytes], h.secret[timeBytes+i*ed25519.SeedSize:][:ed25519.SeedSize]}
		}
	}
	if locked = request[0] == askLock; locked {
		clear(h.secret)
		answer = net.Buffers{{askLock}}
	}
	_, _ = answer.WriteTo(conn) // who has left asks for the passphrase
	return locked
}
