package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/cmd/internal/tree/terminaltest"
)

func TestPromptsNeverCutTheirInput(t *testing.T) {
	long := strings.Repeat("abcdefghij", 600)
	for name, c := range map[string]struct {
		first, second, want, err string
		passphrase               bool
	}{
		"long":         {first: long + "\r", second: long + "\r\n", want: long},
		"edited":       {first: "no\x15a xy\x17ü\x7fb\r", second: "a b\r", want: "a b"},
		"both at once": {first: "a\ra\r", want: "a"},
		"mismatch":     {first: long + "x\r", second: long + "y\r", err: "do not match"},
		"PEM":          {first: "-----BEGIN KEY-----\r" + long + "\r-----END KEY-----", err: "several lines"},
		"equal lines":  {first: "a\ra\rb\r", err: "several lines"},
		"passphrase":   {first: long + "\r", err: "too long for this prompt", passphrase: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			term := terminaltest.New(t, 80, 24)
			env := &Env{In: term.TTY, Err: term.TTY, Signal: t.Context()}
			var value []byte
			done := make(chan error)
			go func() {
				var err error
				if c.passphrase {
					value, err = env.AskPassphrase("Value of KEY")
				} else {
					value, err = AskSecret(env, term.TTY, "KEY")
				}
				done <- err
			}()
			term.Shows("Value of KEY:")
			if term.Type(c.first); c.second != "" {
				term.Shows("Repeat the value:")
				term.Type(c.second)
			}
			if err := <-done; c.err != "" {
				require.ErrorContains(t, err, c.err)
			} else {
				require.NoError(t, err)
				require.Equal(t, c.want, string(value))
				require.NotContains(t, term.Written(), "abcdefghij")
			}
			term.Restored()
			unread, err := unix.IoctlGetInt(int(term.TTY.Fd()), unix.TIOCINQ)
			require.NoError(t, err)
			require.Zero(t, unread, "the shell would run the rest of a paste")
		})
	}
}
