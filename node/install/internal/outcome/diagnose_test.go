package outcome

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// program returns an ELF header for the given machine and dynamic loader.
func program(machine uint16, loader string) string {
	head := make([]byte, 64+56)
	copy(head, "\x7fELF\x02\x01\x01")
	binary.LittleEndian.PutUint16(head[18:], machine)
	binary.LittleEndian.PutUint64(head[32:], 64) // offset of the program headers
	binary.LittleEndian.PutUint16(head[54:], 56)
	binary.LittleEndian.PutUint16(head[56:], 1)
	binary.LittleEndian.PutUint32(head[64:], 3) // PT_INTERP
	binary.LittleEndian.PutUint64(head[64+8:], uint64(len(head)))
	binary.LittleEndian.PutUint64(head[64+32:], uint64(len(loader)+1))
	return string(head) + loader + "\x00"
}

func TestNotStarted(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("the programs are for amd64")
	}
	for _, c := range []struct{ name, program, want string }{
		{"Windows", "#!/bin/sh\r\nexec sleep 1\r\n", "run has Windows line endings; convert them to LF"},
		{"no interpreter", "#!/opt/none/python3.13 -u\nimport nav\n", "run needs /opt/none/python3.13, which is missing"},
		{"a good script", "#!/bin/sh\nexec sleep 1\n", ""},
		{"no script", "hello", ""},
		{"another processor", program(183, "/lib/ld-linux-aarch64.so.1"), "run is built for arm64, not amd64"},
		{"an unknown processor", program(8, ""), ""},
		{"another C library", program(62, "/opt/none/ld-musl-x86_64.so.1"), "run needs /opt/none/ld-musl-x86_64.so.1, which is missing"},
		{"a good program", program(62, "/bin/sh"), ""},
		{"cut off", program(62, "/bin/sh")[:70], ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "run")
			require.NoError(t, os.WriteFile(path, []byte(c.program), 0o755))
			require.Equal(t, c.want, diagnoseExec(path))
		})
	}
	require.Equal(t, "", diagnoseExec(filepath.Join(t.TempDir(), "none")))
	own, err := os.Executable()
	require.NoError(t, err)
	require.Equal(t, "", diagnoseExec(own))
}
