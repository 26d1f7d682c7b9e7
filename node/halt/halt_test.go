package halt

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/canonical"
	"github.com/starling-swarm/starling/artifacts/envelope"
	"github.com/starling-swarm/starling/consensus/order"
)

func priv(b byte) ed25519.PrivateKey {
	seed := make([]byte, ed25519.SeedSize)
	seed[0] = b
	return ed25519.NewKeyFromSeed(seed)
}

var roles = order.Roles{
	Estop:      envelope.Keys{Keys: []envelope.Key{envelope.KeyOf(priv(1)), envelope.KeyOf(priv(2))}, Threshold: 1},
	EstopClear: envelope.Keys{Keys: []envelope.Key{envelope.KeyOf(priv(1)), envelope.KeyOf(priv(2))}, Threshold: 2},
}

func token(counter uint64, halted bool, by ...byte) []byte {
	e := (&Token{Format: Format, Swarm: "s", Counter: counter, Halted: halted, Reason: "smoke"}).Seal()
	for _, b := range by {
		e.Sign(priv(b))
	}
	return e.Encode()
}

func TestFreezeNeedsOneKeyAndUnfreezeTwo(t *testing.T) {
	path := filepath.Join(t.TempDir(), "halt")
	require.NoError(t, Create(path, "s"))
	f := Load(path)
	halted, _ := f.Halted()
	require.False(t, halted)

	accept := func(data []byte) error {
		tok, err := Open(data, "s", roles)
		if err != nil {
			return err
		}
		return f.Accept(tok, data)
	}
	require.ErrorIs(t, accept(token(1, true, 9)), envelope.ErrUnsigned, "a stranger")
	require.NoError(t, accept(token(1, true, 2)))
	require.ErrorIs(t, accept(token(1, false, 1, 2)), ErrOld, "a clearing must have a higher counter")
	require.ErrorIs(t, accept(token(2, false, 1)), envelope.ErrUnsigned, "one key does not clear")

	f = Load(path)
	halted, why := f.Halted()
	require.True(t, halted, "a halt survives a restart")
	require.Equal(t, "smoke", why)
	require.NoError(t, accept(token(2, false, 1, 2)))
	halted, _ = Load(path).Halted()
	require.False(t, halted)
	_, err := Open(token(3, true, 1), "other", roles)
	require.ErrorIs(t, err, envelope.ErrKind)
}

func TestUnreadableFileMeansFrozen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "halt")
	check := func() {
		f := Load(path)
		halted, _ := f.Halted()
		require.True(t, halted)
		require.ErrorIs(t, f.Err(), ErrUnreadable)
	}
	check()
	require.NoError(t, Create(path, "s"))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	for n := range data {
		require.NoError(t, os.WriteFile(path, data[:n], 0o600))
		check()
	}
	require.NoError(t, Create(path, "s"), "Create does not repair: that would end a halt")
	check()
	tok, err := Open(token(1, false, 1, 2), "s", roles)
	require.NoError(t, err)
	f := Load(path)
	require.NoError(t, f.Accept(tok, nil), "a newer token does")
	halted, _ := Load(path).Halted()
	require.False(t, halted)
}

// A new token that clears the halt also releases a robot that has lost its file. An older token
// that other members still forward does not, because the lost halt may be newer.
func TestOnlyANewTokenClearsALostFreeze(t *testing.T) {
	path := filepath.Join(t.TempDir(), "halt")
	rotten := func() *File {
		require.NoError(t, os.WriteFile(path, []byte("rotten"), 0o600))
		return Load(path)
	}
	now := uint64(time.Now().UnixNano())
	ends := func(counter uint64) *Token { return &Token{Format: Format, Swarm: "s", Counter: counter} }
	f := rotten()
	require.False(t, f.Stale(ends(now+uint64(time.Minute))), "signed since: the first word counts")
	require.True(t, f.Stale(ends(now-uint64(time.Hour))))
	require.True(t, f.Stale(ends(now-uint64(2*time.Hour))), "one from before that")
	require.True(t, f.Stale(ends(now-uint64(time.Hour))), "the first again, by another member")
	require.False(t, f.Stale(&Token{Counter: 1, Halted: true}), "a stop always counts")
	require.NoError(t, f.Accept(&Token{Format: Format, Swarm: "s", Counter: 1, Halted: true}, nil))
	require.False(t, f.Stale(ends(2)), "that halt is known, and so is what ends it")

	// If the laptop's clock is a day behind, its second token is accepted.
	f = rotten()
	require.True(t, f.Stale(ends(now-uint64(24*time.Hour))))
	again := ends(now - uint64(24*time.Hour) + 5)
	require.False(t, f.Stale(again))
	require.NoError(t, f.Accept(again, nil))
	require.NoError(t, f.Err())
	halted, _ := Load(path).Halted()
	require.False(t, halted)
}

func TestOpenRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		token Token
		want  error
	}{
		"a full reason":              {Token{Swarm: "s", Counter: 1, Reason: strings.Repeat("r", 100)}, nil},
		"a longer one":               {Token{Swarm: "s", Counter: 1, Reason: strings.Repeat("r", 101)}, canonical.ErrMalformed},
		"the counter of no token":    {Token{Swarm: "s"}, canonical.ErrMalformed},
		"a stop of another swarm":    {Token{Swarm: "other", Counter: 1}, canonical.ErrMalformed},
		"a form that is yet to come": {Token{Format: Format + 1, Swarm: "s", Counter: 1}, canonical.ErrFuture},
	} {
		c.token.Halted, c.token.Format = true, max(c.token.Format, Format)
		e := envelope.New(envelope.Halt, c.token.Format, envelope.SwarmScope("s"), &c.token).Sign(priv(1))
		_, err := Open(e.Encode(), "s", roles)
		require.ErrorIs(t, err, c.want, name)
	}
}

func FuzzOpen(f *testing.F) {
	f.Add(token(1, true, 1))
	f.Add([]byte("rotten"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if tok, err := Open(data, "s", roles); err != nil {
			require.Nil(t, tok)
		}
	})
}

// A flipped bit never clears a halt.
func TestFlippedBitNeverClearsAFreeze(t *testing.T) {
	path := filepath.Join(t.TempDir(), "halt")
	data := token(5, true, 1)
	tok, err := Open(data, "s", roles)
	require.NoError(t, err)
	require.NoError(t, Load(path).Accept(tok, data))
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	for i := range file {
		file[i] ^= 1
		require.NoError(t, os.WriteFile(path, file, 0o600))
		f := Load(path)
		halted, _ := f.Halted()
		require.True(t, halted, "byte %d", i)
		require.Equal(t, f.Err() == nil, f.Counter() == 5, "byte %d", i)
		file[i] ^= 1
	}
}

// If the file cannot be written, a halt still takes effect and no outdated file remains. A token
// that clears the halt has no effect, either at once or after a restart.
func TestUnwritableFileStaysFrozen(t *testing.T) {
	// The name is so long that no temporary file can be created for it.
	path := filepath.Join(t.TempDir(), strings.Repeat("h", 250))
	for _, stops := range []bool{true, false} {
		known := stored{Format: Format, Token: Token{Format: Format, Swarm: "s", Counter: 1, Halted: !stops}}
		require.NoError(t, os.WriteFile(path, canonical.Encode(known), 0o600))
		f := Load(path)
		require.NoError(t, f.Err())
		require.Error(t, f.Accept(&Token{Format: Format, Swarm: "s", Counter: 2, Halted: stops}, nil))
		for _, f := range []*File{f, Load(path)} {
			halted, _ := f.Halted()
			require.True(t, halted, "a new token that halts: %v", stops)
		}
	}
}

// A halt that cannot be written still takes effect, and is written when it is received again.
func TestUnwrittenFreezeAppliesAndIsWrittenLater(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	require.NoError(t, os.Mkdir(dir, 0o700))
	path := filepath.Join(dir, "halt")
	require.NoError(t, Create(path, "s"))
	f := Load(path)
	require.NoError(t, os.RemoveAll(dir)) // the disk is gone

	data := token(1, true, 1)
	tok, err := Open(data, "s", roles)
	require.NoError(t, err)
	require.Error(t, f.Accept(tok, data))
	halted, _ := f.Halted()
	require.True(t, halted)

	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, f.Accept(tok, data), "the same token again")
	require.ErrorIs(t, f.Accept(tok, data), ErrOld)
	halted, why := Load(path).Halted()
	require.True(t, halted)
	require.Equal(t, "smoke", why)
}

// Old tokens can circulate for years. A token with a lower counter than the newest has no effect,
// whether it halts or clears.
func TestOldTokensChangeNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "halt")
	require.NoError(t, Create(path, "s"))
	f := Load(path)
	accept := func(data []byte) error {
		tok, err := Open(data, "s", roles)
		require.NoError(t, err)
		return f.Accept(tok, data)
	}
	is := func(halted bool, counter uint64) {
		t.Helper()
		for _, f := range []*File{f, Load(path)} {
			now, _ := f.Halted()
			require.Equal(t, halted, now)
			require.Equal(t, counter, f.Counter())
		}
	}
	require.NoError(t, accept(token(5, true, 1)))
	require.ErrorIs(t, accept(token(4, false, 1, 2)), ErrOld)
	is(true, 5)
	require.NoError(t, accept(token(6, false, 1, 2)))
	require.ErrorIs(t, accept(token(5, true, 1)), ErrOld)
	is(false, 6)
}
