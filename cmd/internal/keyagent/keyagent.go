// Package keyagent is a key agent like ssh-agent. It keeps decrypted keys in a separate process for
// a limited time, so that commands need no passphrase.
//
// [Start] launches the agent process, which calls [Serve]. [Key], [Expiry] and [Lock] send requests
// to it. There is one agent for each key directory. Its socket is in a directory that only the user
// can access, and both ends check the peer's credentials. Any process of the same user can read the
// keys while they are held.
//
// A request is a one-byte command followed by a public key. The response is empty if the agent does
// not hold that key. Otherwise it is the expiry time, as big-endian Unix seconds in 8 bytes,
// followed by the key's seed if that was requested.
package keyagent

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/artifacts/envelope"
)

const (
	// MaxTime limits how long keys are held.
	MaxTime = 24 * time.Hour
	// MaxLoginTime replaces MaxTime for an agent that ends with the login.
	MaxLoginTime = 30 * MaxTime
	// maxKeys limits the keys in one agent.
	maxKeys = 8
	// requestTimeout is how long either end waits for the other. A suspended agent delays a command
	// by this much.
	requestTimeout = 2 * time.Second

	opKey, opUntil, opLock = 'k', 'u', 'l'
	timeBytes              = 8
	ready                  = "ready"
)

// sockets is the parent of the user's socket directory. It does not depend on environment
// variables, because a command in a shell with different values could not find the agent to lock
// it. The socket is not in the key directory, because that path may be too long or its file system
// may not support sockets.
var sockets = "/tmp"

// socketOf returns the agent's socket path for a key directory. All paths to that directory give
// the same result.
func socketOf(keys string) (string, error) {
	real, err := filepath.Abs(keys)
	if err == nil {
		real, err = filepath.EvalSymlinks(real)
	}
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(real))
	return filepath.Join(sockets, fmt.Sprintf("starling-%d", os.Geteuid()), fmt.Sprintf("%x.sock", sum[:12])), nil
}

// checkPrivate returns an error unless dir is a directory that only this user can access.
func checkPrivate(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if s, ok := info.Sys().(*syscall.Stat_t); !ok || int(s.Uid) != os.Geteuid() || !info.IsDir() || info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%s is not a private directory of the current user: remove it", dir)
	}
	return nil
}

// Start stops any previous key agent, and runs the command holder as the new key agent. The command
// runs in a new session, detached from this process and its terminal. It must call Serve with the
// same folder and with its standard input and output. Start returns when the key agent is ready for
// requests.
func Start(ctx context.Context, holder *exec.Cmd, folder string, until time.Time, keys ...ed25519.PrivateKey) error {
	if _, err := Lock(folder); err != nil {
		return err
	}
	answer, out, err := os.Pipe()
	if err != nil {
		return err
	}
	defer answer.Close()
	holder.Stdin, holder.Stdout, holder.Stderr = bytes.NewReader(encodeKeys(until, keys)), out, out
	holder.Dir, holder.Env = "/", []string{} // keep no removable drive busy, and inherit no passphrase
	holder.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := errors.Join(holder.Start(), out.Close()); err != nil {
		return err
	}
	giveUp := context.AfterFunc(ctx, func() { _ = holder.Process.Kill() }) // it may have exited already
	word := make([]byte, len(ready))
	n, _ := io.ReadFull(answer, word) // a short read is handled below
	if string(word) == ready && giveUp() {
		return holder.Process.Release()
	}
	rest, err := io.ReadAll(io.LimitReader(answer, 4<<10))
	err = errors.Join(err, holder.Wait())
	if giveUp(); ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%s (%w)", strings.TrimPrefix(strings.TrimSpace(string(word[:n])+string(rest)), "error: "), err)
}

// encodeKeys returns the input for Serve: the expiry time, followed by the Ed25519 seeds of the
// keys.
func encodeKeys(until time.Time, keys []ed25519.PrivateKey) []byte {
	out := binary.BigEndian.AppendUint64(nil, uint64(until.Unix()))
	for _, k := range keys {
		out = append(out, k.Seed()...)
	}
	return out
}

func timeOf(b []byte) time.Time { return time.Unix(int64(binary.BigEndian.Uint64(b)), 0) }

// Key returns the private key that belongs to the given public key, if a key agent holds it. On any
// error it reports false, and the caller then falls back to the passphrase.
func Key(folder string, public envelope.Key) (ed25519.PrivateKey, bool) {
	answer, err := call(folder, opKey, public)
	if err != nil || len(answer) != timeBytes+ed25519.SeedSize {
		return nil, false
	}
	if key := ed25519.NewKeyFromSeed(answer[timeBytes:]); envelope.KeyOf(key) == public {
		return key, true
	}
	return nil, false
}

// Expiry returns the time at which the key agent will erase the private key that belongs to the
// given public key. It reports false if no key agent holds that key.
func Expiry(folder string, public envelope.Key) (time.Time, bool) {
	answer, err := call(folder, opUntil, public)
	if err != nil || len(answer) != timeBytes {
		return time.Time{}, false
	}
	return timeOf(answer), true
}

// Lock stops the key agent and reports whether it was running. Lock also removes the socket. An
// unresponsive key agent thus becomes unreachable, and exits when it detects that the socket is
// gone.
func Lock(folder string) (held bool, err error) {
	path, err := socketOf(folder)
	if err == nil {
		err = checkPrivate(filepath.Dir(path))
	}
	if err == nil {
		answer, unanswered := call(folder, opLock, envelope.Key{})
		held = len(answer) > 0 || errors.Is(unanswered, os.ErrDeadlineExceeded)
		err = os.Remove(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return held, err
}

func call(folder string, what byte, public envelope.Key) ([]byte, error) {
	path, err := socketOf(folder)
	if err != nil {
		return nil, err
	}
	if err := checkPrivate(filepath.Dir(path)); err != nil {
		return nil, err
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := errors.Join(checkSameUser(conn), conn.SetDeadline(time.Now().Add(requestTimeout))); err != nil {
		return nil, err
	}
	if _, err := conn.Write(append([]byte{what}, public[:]...)); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(conn, timeBytes+ed25519.SeedSize))
}

// checkSameUser returns an error unless the peer of conn runs as this user.
func checkSameUser(conn *net.UnixConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var uid int
	if failed := raw.Control(func(fd uintptr) { uid, err = peerUID(int(fd)) }); failed != nil || err != nil {
		return errors.Join(failed, err)
	}
	if uid != os.Geteuid() {
		return fmt.Errorf("the key cache socket is connected to a different user (uid %d)", uid)
	}
	return nil
}
