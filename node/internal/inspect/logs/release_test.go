package logs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/inspect/logruns"
	"github.com/starling-swarm/starling/node/model"
)

// In a history, "+X" starts release X, "!" empties the log, and any other word is a line of output.
func TestALogIsLimitedToOneRelease(t *testing.T) {
	long := strings.Repeat(strings.Repeat("x", 500)+" ", 20) // several pages
	for history, want := range map[string]string{
		"+A old +B new +A restored":       "new",
		"+A old +B +A restored":           "",
		"+A old +B one +B two":            "one two",
		"+B first +A old +B second +A":    "second",
		"+A old":                          "",
		"+A old +B lost ! rotated +A old": "rotated",
		"+A old +B lost +A ! of-the-next": "",
		"without an index":                "without an index",
		"+A old +B " + long + "+A old":    strings.TrimSpace(long),
	} {
		path, content := filepath.Join(t.TempDir(), "log"), ""
		for word := range strings.FieldsSeq(history) {
			release, starts := strings.CutPrefix(word, "+")
			if word == "!" {
				content = ""
			} else if !starts {
				content += word + "\n"
			}
			require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
			if starts {
				require.NoError(t, logruns.Record(path, manifest.Sum([]byte(release)), int64(len(content))))
			}
		}
		q := &model.LogsRequest{Component: "app", Release: manifest.Sum([]byte("B"))}
		got := follow(t, SourceFor(q, "app", []install.Log{{File: path}}), 100).news()
		require.Equal(t, want, strings.Join(got, " "), "%.40s", history)
	}
}

// The engine has the output of the running container, and the file that of removed ones.
func TestARunningContainerHasOnlyItsOwnRelease(t *testing.T) {
	path, failed := filepath.Join(t.TempDir(), "log"), manifest.Digest{1}
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	all := []install.Log{{Container: "app-a", Program: "podman"}, {File: path}}
	q := &model.LogsRequest{Component: "app", Release: failed}
	require.NoError(t, logruns.Record(path, failed, 0))
	require.Equal(t, "podman logs app-a", SourceFor(q, "app", all).Where())
	require.NoError(t, logruns.Record(path, manifest.Digest{2}, 0))
	require.Equal(t, path, SourceFor(q, "app", all).Where())
}
