package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSettingsAreReadInCommonEncodings(t *testing.T) {
	want := []Setting{{"canary", []string{"5%"}}, {"batch", []string{"2"}}, {"floor", []string{"role=fire:2", "site=yard:1"}}, {"sim", []string{"true"}}, {"robot-hours", []string{"1.5"}}}
	const text = "# how we ship\ncanary: 5%\nbatch: 2   # two at once\nfloor:\n  - role=fire:2\n  - site=yard:1\nsim: true\nrobot-hours: 1.5\n"
	crlf := ""
	for _, r := range text {
		if r == '\n' {
			crlf += "\r"
		}
		crlf += string(r)
	}
	for name, data := range map[string]string{"as it is": text, "with a byte order mark": "\ufeff" + text, "from Windows": crlf, "without its last line end": text[:len(text)-1]} {
		got, err := Settings([]byte(data))
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
	for _, empty := range []string{"", "# nothing\n", "\n"} {
		got, err := Settings([]byte(empty))
		require.NoError(t, err, empty)
		require.Empty(t, got)
	}
	for _, bad := range []string{"canary", "- a\n- b", "canary: {share: 5%}", "canary:", "canary: 5%\n batch: 2", "a: 1\na: 2"} {
		_, err := Settings([]byte(bad))
		require.ErrorIs(t, err, ErrConfig, bad)
	}
}
