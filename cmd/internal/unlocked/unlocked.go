// Package unlocked keeps opened keys for a while in a process of their own, as ssh-agent does, so
// that commands need no passphrase.
//
// [Start] runs the holder, which calls [Hold]; [Key], [Until] and [Lock] talk to it. There is one
// for each folder of keys. Its socket is in a folder that only this user can enter, and both ends
// ask the kernel who the other is. Whoever runs as this user can have the keys while they are held.
//
// A request is one letter and a public key. The answer is empty if that key is not held, else the
// end of the time (Unix seconds, 8 bytes, big end first) and, if it was asked for, the key's seed.
package unlocked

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
	// MaxTime bounds how long keys are held: a working day and its night.
	MaxTime = 24 * time.Hour
	// maxKeys bounds the keys of one holder.
	maxKeys = 8
	// patience is how long either end waits for the other. A holder that is stopped costs a command so much.
	patience = 2 * time.Second

	askKey, askUntil, askLock = 'k', 'u', 'l'
	timeBytes                 = 8
	ready                     = "ready"
)

// sockets is where the user's folder of sockets is. No variable of the environment moves it:
// a shell in which it was set otherwise would lock nothing. Its path is short, and it takes
// sockets, which that of the keys need not.
var sockets = "/tmp"

// socketOf is the socket of the holder for a folder of keys, by whatever path that is named.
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

// private says why a folder is not this user's alone.
func private(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if s, ok := info.Sys().(*syscall.Stat_t); !ok || int(s.Uid) != os.Geteuid() || !info.IsDir() || info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%s is not a folder of this user alone: remove it", dir)
	}
	return nil
}

// Start runs holder, a command that calls Hold for the same folder with its standard input and
// output, apart from this process and its terminal. It returns when the keys can be asked for. An
// earlier holder ends.
func Start(ctx context.Context, holder *exec.Cmd, folder string, until time.Time, keys ...ed25519.PrivateKey) error {
	if _, err := Lock(folder); err != nil {
		return err
	}
	answer, out, err := os.Pipe()
	if err != nil {
		return err
	}
	defer answer.Close()
	holder.Stdin, holder.Stdout, holder.Stderr = bytes.NewReader(handOver(until, keys)), out, out
	holder.Dir, holder.Env = "/", []string{} // it keeps no stick busy, and no passphrase in its environment
	holder.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := errors.Join(holder.Start(), out.Close()); err != nil {
		return err
	}
	giveUp := context.AfterFunc(ctx, func() { _ = holder.Process.Kill() }) // it may have ended by itself
	word := make([]byte, len(ready))
	n, _ := io.ReadFull(answer, word) // what is missing shows below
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

// handOver is what Hold reads: the end of the time, and the seeds.
func handOver(until time.Time, keys []ed25519.PrivateKey) []byte {
	out := binary.BigEndian.AppendUint64(nil, uint64(until.Unix()))
	for _, k := range keys {
		out = append(out, k.Seed()...)
	}
	return out
}

func timeOf(b []byte) time.Time { return time.Unix(int64(binary.BigEndian.Uint64(b)), 0) }

// Key is the private half of public, if a holder has it. Whatever is wrong with the holder, the
// answer is no: then the passphrase opens the file.
func Key(folder string, public envelope.Key) (ed25519.PrivateKey, bool) {
	answer, err := call(folder, askKey, public)
	if err != nil || len(answer) != timeBytes+ed25519.SeedSize {
		return nil, false
	}
	if key := ed25519.NewKeyFromSeed(answer[timeBytes:]); envelope.KeyOf(key) == public {
		return key, true
	}
	return nil, false
}

// Until is when a holder forgets the private half of public, if one has it.
func Until(folder string, public envelope.Key) (time.Time, bool) {
	answer, err := call(folder, askUntil, public)
	if err != nil || len(answer) != timeBytes {
		return time.Time{}, false
	}
	return timeOf(answer), true
}

// Lock ends the holder, and reports whether there was one. One that does not answer loses its
// socket: nobody reaches it any more, and it ends when it notices.
func Lock(folder string) (held bool, err error) {
	path, err := socketOf(folder)
	if err == nil {
		err = private(filepath.Dir(path))
	}
	if err == nil {
		answer, unanswered := call(folder, askLock, envelope.Key{})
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
	if err := private(filepath.Dir(path)); err != nil {
		return nil, err
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := errors.Join(sameUser(conn), conn.SetDeadline(time.Now().Add(patience))); err != nil {
		return nil, err
	}
	if _, err := conn.Write(append([]byte{what}, public[:]...)); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(conn, timeBytes+ed25519.SeedSize))
}

// sameUser says why the other end is not known to be this user.
func sameUser(conn *net.UnixConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var uid int
	if failed := raw.Control(func(fd uintptr) { uid, err = peer(int(fd)) }); failed != nil || err != nil {
		return errors.Join(failed, err)
	}
	if uid != os.Geteuid() {
		return fmt.Errorf("user %d is at the other end", uid)
	}
	return nil
}
