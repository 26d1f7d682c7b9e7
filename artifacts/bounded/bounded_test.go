package bounded

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimitIsInclusive(t *testing.T) {
	path := filepath.Join(t.TempDir(), "note")
	_, err := ReadFile(path, "a note", 5)
	require.ErrorIs(t, err, fs.ErrNotExist)

	require.NoError(t, os.WriteFile(path, []byte("hello"), 0o600))
	data, err := ReadFile(path, "a note", 5)
	require.NoError(t, err)
	require.Equal(t, "hello", string(data))

	_, err = Read(strings.NewReader("hello"), "standard input", "a note", 4)
	require.ErrorContains(t, err, "standard input is too large for a note (the limit is 4 bytes)")
}

func TestEndlessInput(t *testing.T) {
	_, err := ReadFile("/dev/zero", "a plan", 1<<20)
	require.ErrorContains(t, err, "/dev/zero is too large for a plan (the limit is 1 MiB)")
}

func TestLargeFileIsNotRead(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "large"))
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, f.Truncate(1025))
	_, err = Read(f, "large", "a plan", 1024)
	require.ErrorIs(t, err, ErrTooLarge)
	offset, err := f.Seek(0, io.SeekCurrent)
	require.NoError(t, err)
	require.Zero(t, offset)
}
