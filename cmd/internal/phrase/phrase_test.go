package phrase

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPassphraseFileEncodingsAreAccepted(t *testing.T) {
	for name, c := range map[string]struct{ file, meant string }{
		"plain":      {"hörse\n", "hörse"},
		"windows":    {"\ufeffhörse\r\n\r\n", "hörse"},
		"powershell": {"\xff\xfeh\x00\xf6\x00\r\x00\n\x00", "hö"},
		"big end":    {"\xfe\xff\x00h\x00\xf6\x00\r\x00\n", "hö"},
		"spaces":     {"> a horse \n", "> a horse "},
		"empty":      {"\ufeff", ""},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.meant, string(Normalize([]byte(c.file))))
			require.Contains(t, Candidates([]byte(c.file)), bytes.TrimRight([]byte(c.file), "\r\n"), "a key may be sealed under the bare bytes")
		})
	}
	require.Len(t, Candidates([]byte("correct horse\r\n")), 1, "each reading costs a fifth of a second")
	require.Contains(t, Candidates([]byte("correct\u00a0horse \n")), []byte("correct horse"))
}
