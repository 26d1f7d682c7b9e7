package systemd

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEnvironmentOmitsValuesThatSystemdWouldLog(t *testing.T) {
	check := func(char string, version int, unknown error, accepted bool) {
		t.Helper()
		file, omitted := Environment(t.Context(), []string{"A=hunter" + char, "B=1", "C=" + char}, func(context.Context) (int, error) { return version, unknown })
		if accepted {
			require.NoError(t, omitted, "%q", char)
			require.Equal(t, fmt.Sprintf("A=\"hunter%s\"\nB=\"1\"\nC=\"%[1]s\"\n", char), file)
			return
		}
		require.Equal(t, "B=\"1\"\n", file)
		require.Regexp(t, `^A .*; C `, omitted.Error())
		require.NotContains(t, omitted.Error(), "hunter")
	}
	for _, char := range []string{"\x01", "\b", "\v", "\r", "\x1b", "\x1f", "\x7f"} {
		check(char, 246, nil, false)
		check(char, 247, nil, true)
		check(char, 247, ErrManager, false)
	}
	for _, char := range []string{"\t", "\n", " ", "\u0085", "界"} {
		check(char, 0, ErrManager, true)
	}
	for _, char := range []string{"\x00", "\xff", "\uffff", "\ufdd0"} {
		check(char, 252, nil, false)
	}
}
