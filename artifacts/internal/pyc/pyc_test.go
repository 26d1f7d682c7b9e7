package pyc

import (
	"encoding/hex"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func header(t *testing.T, digits string) (h Header) {
	_, err := hex.Decode(h[:], []byte(digits))
	require.NoError(t, err)
	return h
}

// The hashes are the results of importlib.util.source_hash in each version of Python.
func TestCheckedHasTheHashOfEachPython(t *testing.T) {
	sources := [...]string{"", "x = 1\n", strings.Repeat("#", 16384), strings.Repeat("#", 40003)}
	for version, tc := range map[string]struct {
		magic  string
		hashes [len(sources)]string
	}{
		"3.7":  {"420d0d0a", [...]string{"85ee0caabd83b6a7", "20329d810db227ea", "a3ec08b5c5cf6b4d", "78071303fde2efa6"}},
		"3.10": {"6f0d0d0a", [...]string{"8cc0cd2525e7fd27", "d94aade28c8cbebf", "a96a630ef08aabdd", "77aed63cd6df7e2a"}},
		"3.11": {"a70d0d0a", [...]string{"738d9cd5d5e87f73", "4c0372aa93f75252", "9a2289b891deaa54", "14c5b2c3e7565d53"}},
		"3.13": {"f30d0d0a", [...]string{"27ec6d312f93b814", "e786e2893651120e", "527fd72e95996c9a", "17e6364fea37eb14"}},
	} {
		h := header(t, tc.magic)
		require.True(t, h.Known(), version)
		for i, source := range sources {
			got, err := h.Checked(iotest.HalfReader(strings.NewReader(source)))
			require.NoError(t, err)
			require.Equal(t, header(t, tc.magic+"03000000"+tc.hashes[i]), got, "%s, %d bytes", version, len(source))
		}
		_, err := h.Checked(iotest.ErrReader(io.ErrClosedPipe))
		require.ErrorIs(t, err, io.ErrClosedPipe)
	}
}

func TestOtherHeadersAreUnknown(t *testing.T) {
	for name, digits := range map[string]string{
		"Python 3.6": "330d0d0a", "Python 2.7": "03f30d0a", "no line break": "a70d0a0a", "future flags": "a70d0d0a04",
	} {
		h := header(t, digits)
		require.False(t, h.Known(), name)
	}
}

func TestSourceOf(t *testing.T) {
	for p, want := range map[string]string{
		"__pycache__/m.cpython-312.pyc":           "m.py",
		"a/__pycache__/m.cpython-312.opt-1.pyc":   "a/m.py",
		"a/__pycache__/m.conf.cpython-37.pyc":     "a/m.conf.py",
		"a/__pycache__/m.pypy310.pyc":             "",
		"a/__pycache__/m.cpython-312.pyc.1400321": "",
		"a/m.cpython-312.pyc":                     "",
	} {
		require.Equal(t, want, SourceOf(p), p)
	}
}
