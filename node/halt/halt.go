// Package halt implements the update freeze, which needs no quorum. A token signed by one estop key
// freezes updates on every robot that it reaches, in any network partition.
//
// A halted robot does not download, arm or activate new releases. The halt does not stop motors,
// and a trial that has begun still ends in a commit or a rollback. A halted robot also still rolls
// back a release that the swarm has rolled back.
//
// Each token has a counter, and the highest counter wins. Clearing a halt takes a token with a
// higher counter, signed by role estop-clear. The token is stored in a file that is created when
// the robot joins. If that file later becomes unreadable, the robot is halted until a new token
// clears the halt.
package halt

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"time"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/artifacts/legacy"
	"github.com/starling-swarm/starling/consensus/order"
)

// Format is the newest token format this build reads and writes.
const Format = 1

var (
	// ErrUnreadable is returned when the file is missing or damaged. The robot is halted until it
	// receives a newer token (starling freeze --clear).
	ErrUnreadable = errors.New("updates are frozen on this robot because its freeze state file is missing or unreadable")
	// ErrOld is returned for a token that is not newer than the current token.
	ErrOld = cause.New(cause.FreezeOutdated, legacy.FreezeOutdatedText)
)

// A Token is a signed command that freezes (halts) updates in the swarm, or unfreezes them.
type Token struct {
	Format  uint   `cbor:"0,keyasint"`
	Swarm   string `cbor:"1,keyasint"`
	Counter uint64 `cbor:"2,keyasint"` // the highest wins; 0 is the token written at joining
	Halted  bool   `cbor:"3,keyasint"`
	Reason  string `cbor:"4,keyasint"` // for display, at most 100 bytes
}

// Seal puts t into an unsigned envelope.
func (t *Token) Seal() *envelope.Envelope {
	return envelope.New(envelope.Halt, Format, envelope.SwarmScope(t.Swarm), t)
}

// Open verifies and parses a token for the named swarm. A token that halts updates must be signed
// by the role estop. A token that clears a halt must be signed by the role estop-clear.
func Open(data []byte, swarm string, roles order.Roles) (*Token, error) {
	e, err := envelope.Decode(data, envelope.Halt)
	if err != nil {
		return nil, err
	}
	var t Token
	if err := e.Open(Format, &t); err != nil {
		return nil, err
	}
	keys := roles.EstopClear
	if t.Halted {
		keys = roles.Estop
	}
	if err := e.Verify(envelope.SwarmScope(swarm), keys); err != nil {
		return nil, err
	}
	if t.Swarm != swarm || t.Counter == 0 || len(t.Reason) > 100 {
		return nil, fmt.Errorf("freeze token: %w", canonical.ErrMalformed)
	}
	return &t, nil
}

// stored is the content of the halt file: the newest token, and its signed envelope for forwarding
// to peers. The initial token has no envelope.
type stored struct {
	Format uint   `cbor:"0,keyasint"`
	Token  Token  `cbor:"1,keyasint"`
	Sealed []byte `cbor:"2,keyasint"`
}

// checkIntegrity compares the token with its envelope, so that a flipped bit cannot clear a halt.
func (s *stored) checkIntegrity() error {
	if len(s.Sealed) == 0 {
		return nil
	}
	e, err := envelope.Decode(s.Sealed, envelope.Halt)
	if err == nil && !bytes.Equal(e.Body, canonical.Encode(&s.Token)) {
		err = errors.New("the stored token does not match its signed copy")
	}
	return err
}

// A File stores the robot's newest token. It is not safe for concurrent use.
type File struct {
	path    string
	current stored
	loadErr error
	// lostAt is the time at which the file was found unreadable, as a counter (Unix nanoseconds).
	// highestStale is the highest counter that Stale has rejected.
	lostAt, highestStale uint64
	// unsaved is true if the current token could not be written. Accept then takes it again.
	unsaved bool
}

// Create writes the initial halt file when a robot joins a swarm. In the initial state, updates are
// not halted. Create leaves an existing file unchanged.
func Create(path, swarm string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	first := stored{Format: Format, Token: Token{Format: Format, Swarm: swarm}}
	return durable.WriteVital(path, canonical.Encode(first), 0o600)
}

// Load reads the halt file at path and always returns a File. If the file is unreadable, the robot
// counts as halted, and File.Err returns the reason.
func Load(path string) *File {
	f := &File{path: path}
	data, err := os.ReadFile(path)
	if err == nil {
		err = canonical.DecodeFormat(data, 2<<10, "freeze state file", Format, &f.current)
	}
	if err == nil {
		err = f.current.checkIntegrity()
	}
	if err != nil {
		f.current = stored{} // discard everything, including the counter
		f.loadErr, f.lostAt = fmt.Errorf("%w: %v", ErrUnreadable, err), uint64(max(time.Now().UnixNano(), 0))
	}
	return f
}

// Stale reports whether t, a token that clears a halt, must be ignored. This matters only if the
// halt file was unreadable, because the file may have held a halt that is newer than t. An old
// token can arrive because members forward the newest token that they know, and the newer halt may
// have reached only this robot.
//
// A token is not stale if it was signed after the file was found unreadable. To tolerate clock
// skew, there is a second exception: once a token has been rejected, a token that is newer than all
// rejected tokens is not stale.
func (f *File) Stale(t *Token) bool {
	if f.loadErr == nil || t.Halted || t.Counter > f.lostAt || (f.highestStale > 0 && t.Counter > f.highestStale) {
		return false
	}
	f.highestStale = max(f.highestStale, t.Counter)
	return true
}

// Err returns the reason why the file is unreadable, or nil.
func (f *File) Err() error { return f.loadErr }

// Halted reports whether the robot is halted, and why.
func (f *File) Halted() (bool, string) {
	if f.loadErr != nil {
		return true, f.loadErr.Error()
	}
	return f.current.Token.Halted, f.current.Token.Reason
}

// Counter returns the counter of the newest token.
func (f *File) Counter() uint64 { return f.current.Token.Counter }

// Sealed returns the envelope of the newest token, for forwarding to peers. It is empty until the
// first signed token arrives.
func (f *File) Sealed() []byte { return f.current.Sealed }

// Accept stores a verified token, and returns once the token is on disk. If the token is not newer
// than the stored token, Accept returns ErrOld.
func (f *File) Accept(t *Token, sealed []byte) error {
	if n := f.current.Token.Counter; f.loadErr == nil && (t.Counter < n || (t.Counter == n && !f.unsaved)) {
		return legacy.FreezeOutdatedError(ErrOld, t.Counter, f.current.Token.Counter)
	}
	next := stored{Format: Format, Token: *t, Sealed: sealed}
	if err := durable.WriteVital(f.path, canonical.Encode(next), 0o600); err != nil {
		// A halt takes effect even if it cannot be written. Remove the old file, because a missing
		// file means halted after a restart.
		if t.Halted {
			f.current, f.loadErr, f.unsaved = next, nil, true
			err = errors.Join(err, os.Remove(f.path))
		}
		return err
	}
	f.current, f.loadErr, f.unsaved = next, nil, false
	return nil
}

// Counters are timestamps, so an attacker with a stolen key can sign a counter that no later token
// can exceed. When the key is revoked, its token's counter is lowered to the time of revocation.
// The token stays in effect and older tokens cannot override it, but the next token can.

// Keys provides the currently valid keys. *trust.Set implements it.
type Keys interface {
	Roles() order.Roles
	// TakenOut reports when the signatures on e were revoked.
	TakenOut(e *envelope.Envelope) (root uint64, at time.Time)
}

// Ceiling returns the highest counter that a stored token may keep. The parameter sealed is the
// token's signed envelope. If the token's signing key has been revoked, the ceiling is the counter
// for the time of the revocation (see CounterAt). If the token's signatures are still valid, or if
// there is no token, Ceiling returns math.MaxUint64.
func Ceiling(sealed []byte, swarm string, keys Keys) uint64 {
	e, err := envelope.Decode(sealed, envelope.Halt)
	if err != nil {
		return math.MaxUint64
	}
	if _, err := Open(sealed, swarm, keys.Roles()); err == nil {
		return math.MaxUint64
	}
	_, at := keys.TakenOut(e)
	return CounterAt(at.Add(time.Second)) // signing times are truncated to whole seconds
}

// CounterAt returns the counter for a token signed at the given time.
func CounterAt(at time.Time) uint64 {
	return uint64(max(at.Sub(time.Unix(0, 0)), 1)) // Sub saturates in the year 2262
}

// Lower limits the stored token's counter to ceiling, which is a result of Ceiling. If Lower
// reduces the counter, it also discards the token's signed envelope, because peers would reject
// that envelope. If the file cannot be written, the change lasts only until the next Load.
func (f *File) Lower(ceiling uint64) error {
	if f.current.Token.Counter <= ceiling {
		return nil
	}
	f.current.Token.Counter, f.current.Sealed = ceiling, []byte{}
	return durable.WriteVital(f.path, canonical.Encode(f.current), 0o600)
}
