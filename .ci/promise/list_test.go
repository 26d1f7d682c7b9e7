package promise

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// A listener is a testing.TB that records errors instead of failing.
type listener struct {
	testing.TB
	said []string
}

func (l *listener) Errorf(format string, args ...any) {
	l.said = append(l.said, fmt.Sprintf(format, args...))
}

func TestAListOnlyGrows(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("testdata/released", 0o755))
	require.NoError(t, os.WriteFile("testdata/released/flags.txt", []byte("--old\n--older\n"), 0o644))
	check := func(update bool, offered ...string) []string {
		l := &listener{TB: t}
		Check(l, update, "flags", offered)
		return l.said
	}
	since := func() string {
		text, err := os.ReadFile("testdata/since/flags.txt")
		require.NoError(t, err)
		return string(text)
	}
	require.Empty(t, check(false, "--older", "--old"))

	// A new line is reported with the command that adds it.
	said := check(false, "--old", "--older", "--new")
	require.Len(t, said, 1)
	require.Contains(t, said[0], "\n\t--new\n")
	require.Contains(t, said[0], "-run '^TestAListOnlyGrows$' -update")
	require.Empty(t, check(true, "--old", "--older", "--new"))
	require.Equal(t, "--new\n", since())
	require.Empty(t, check(false, "--old", "--older", "--new"))

	// A removed line is reported, even with update.
	for _, update := range []bool{true, false, true} {
		said = check(update, "--older", "--newer")
		require.Contains(t, said[0], `released/flags.txt: "--old" is gone`)
		require.Contains(t, said[1], `since/flags.txt: "--new" is gone`)
	}
	require.Equal(t, "--new\n--newer\n", since())
}

func TestKeysAreThoseOfTheEncoder(t *testing.T) {
	type inner struct {
		Name string `json:"name"`
	}
	type doc struct {
		inner
		Sizes  []int             `json:"sizes,omitempty"`
		Labels map[string]string `json:"labels"`
		Parts  []*inner          `json:"parts"`
		Next   *doc              `json:"next"`
		Plain  bool
		Hidden int `json:"-"`
		secret int
	}
	require.Equal(t, []string{
		"x .name string", "x .sizes[] integer", "x .labels.* string", "x .parts[].name string", "x .next as above", "x .Plain bool",
	}, Keys("json", "x", doc{secret: 1}))
}
