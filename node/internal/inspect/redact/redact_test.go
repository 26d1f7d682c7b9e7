package redact

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var cases = []struct {
	name       string
	secrets    []string
	text, want string
}{
	{"none", []string{"", " \n"}, "A=1\n", "A=1\n"},
	{"environment", []string{"hunter2"}, "A=1\nPW=hunter2\nURL=ntrip://u:hunter2@x", "A=1\nPW=#\nURL=ntrip://u:#@x"},
	{"inside a word", []string{"hunter2"}, "xhunter2x", "x#x"},
	{"overlap", []string{"abcdef", "defghi", "cdef"}, "<abcdefghi>", "<#>"},
	{"repeats itself", []string{"abab"}, "<ababab>", "<#>"},
	{"lines", []string{"{\r\n  first line\r\n  ab\r\n}"}, "1: {\n2:   first line\n3:   ab\n4: } about", "1: {\n2:   #\n3:   #\n4: } about"},
	{"escaped", []string{"a\"b<\\é"}, `{"go":"a\"b<\\é","json":"a\"b\u003c\\é","ascii":"a\"b<\\\u00e9"}`, `{"go":"#","json":"#","ascii":"#"}`},
	{"short", []string{"42"}, "PIN=42 at 1420, 142 or 42", "PIN=# at 1420, 142 or #"},
	{"cut", []string{"correct horse"}, "horse, and correct", "horse, and correct"},
	{"punctuation", []string{"!?"}, "PW=!? ok", "PW=# ok"},
}

func TestString(t *testing.T) {
	for _, c := range cases {
		require.Equal(t, strings.ReplaceAll(c.want, "#", Mask), New(c.secrets...).String(c.text), c.name)
	}
}

func TestPartMasksASecretThatCrossesItsEnds(t *testing.T) {
	require.Equal(t, Mask+" and "+Mask, New("hunter2").Part("a hunter2 and hunter2.", 5, 17))
}

func TestFragmentMasksTheEndsOfACutText(t *testing.T) {
	r := New("correct horse")
	require.Equal(t, Mask+" correct ho, "+Mask, r.Fragment("t horse correct ho, corr"))
	require.Equal(t, "rse, cor", r.Fragment("rse, cor"), "too short to be recognised")
}

func TestKnownForgetsTheOldestSecrets(t *testing.T) {
	var k Known
	k.Add("first", "second")
	k.Add("second")
	k.Add(strings.Repeat("x", maxKnownBytes-len("second")))
	require.Equal(t, "first "+Mask, k.String("first second"))
}

func TestErrorKeepsItsCause(t *testing.T) {
	var k Known
	k.Add("hunter2")
	err := k.Error(fmt.Errorf("hunter2: %w", io.EOF))
	require.EqualError(t, err, Mask+": EOF")
	require.ErrorIs(t, err, io.EOF)
	require.NoError(t, k.Error(nil))
}

func TestHandlerUsesSecretsThatAreAddedLater(t *testing.T) {
	var k Known
	var out strings.Builder
	log := slog.New(k.Handler(slog.NewJSONHandler(&out, nil))).With("component", "app").WithGroup("g")
	k.Add("hunter2", "42")
	log.Info("PW=hunter2", "said", "hunter2", "err", errors.New("bad hunter2"), "n", 42)
	require.Contains(t, out.String(), `"msg":"PW=[redacted]","component":"app","g":{"said":"[redacted]","err":"bad [redacted]","n":42}`)
}

func TestWriterPassesCompleteLinesAtOnce(t *testing.T) {
	var out strings.Builder
	_, err := New("hunter2").Writer(&out).Write([]byte("a\nhunt"))
	require.NoError(t, err)
	require.Equal(t, "a\n", out.String())
}

// FuzzWriter checks that the result does not depend on how the stream is split.
func FuzzWriter(f *testing.F) {
	for _, c := range cases {
		for size := range uint8(9) {
			f.Add(strings.Join(c.secrets, "\n"), c.text, size)
		}
	}
	f.Fuzz(func(t *testing.T, secret, text string, size uint8) {
		var out strings.Builder
		r := New(secret)
		w := r.Writer(&out)
		for rest := text; rest != ""; {
			n, err := w.Write([]byte(rest[:min(int(size)+1, len(rest))]))
			require.NoError(t, err)
			rest = rest[n:]
		}
		require.NoError(t, w.Close())
		require.Equal(t, r.Fragment(text), out.String())
	})
}
