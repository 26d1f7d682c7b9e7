package keystore

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNewPassphrase(t *testing.T) {
	t.Setenv("STARLING_PASSPHRASE", "")
	for name, c := range map[string]struct {
		file    string
		given   []byte
		typed   []string
		refusal string
	}{
		"given":        {given: []byte("long enough")},
		"typed twice":  {typed: []string{"long enough", "long enough"}},
		"mistyped":     {typed: []string{"long enough", "long enougj"}, refusal: "do not match"},
		"too short":    {typed: []string{"short", "short"}, refusal: "too short"},
		"missing file": {file: filepath.Join(t.TempDir(), "missing"), refusal: "read the passphrase"},
	} {
		s := &Store{PassphraseFile: c.file, Passphrase: c.given, Ask: func(string) ([]byte, error) {
			require.NotEmpty(t, c.typed, "%s: unexpected prompt", name)
			next := c.typed[0]
			c.typed = c.typed[1:]
			return []byte(next), nil
		}}
		p, err := s.NewPassphrase()
		if c.refusal != "" {
			require.ErrorContains(t, err, c.refusal, name)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, "long enough", string(p))
	}
}
