package outcome

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestSummarizeLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	old := "said by the one before\n"
	for _, c := range []struct{ name, log, want string }{
		{"nothing", old, ""},
		{"one line", old + "panic: no camera\n", "panic: no camera"},
		{"no end of line", old + "one\ntwo", "two"},
		{"empty lines after it", old + "two\n\n  \n", "two"},
		{"colours and rubbish", old + "\x1b[31mE\x1b[0m \xff\x00b\tc\n", `E \xff\x00b c`},
		{"trimmed meanwhile", "x\ny\n", "y"},
		{"long before it", old + strings.Repeat("word ", 5000) + "\nlast\n", "last"},
		{"a missing library", old + "/s/a/bin/nav: error while loading shared libraries: libopencv_core.so.406: cannot open shared object file: No such file or directory\n", "shared library libopencv_core.so.406 not found"},
		{"an older libc", old + "/s/a/bin/nav: /lib/x86_64-linux-gnu/libc.so.6: version `GLIBC_2.38' not found (required by /s/a/bin/nav)\n", "nav needs GLIBC_2.38, not found in libc.so.6"},
		{"a file of the slot", old + "/s/a/bin/nav: cannot read /s/a/etc/map.yaml", "bin/nav: cannot read etc/map.yaml"},
		{"Go", old + "2026/12/22 up\npanic: no camera\n\ngoroutine 1 [running]:\nmain.(*nav).start(0x0)\n\t/src/main.go:5 +0x25\nmain.main()\n\t/src/main.go:9 +0x1d\nexit status 2\n", "panic: no camera"},
		{"Go, a signal", old + "panic: runtime error: invalid memory address or nil pointer dereference\n[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x47]\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:9 +0x1d\n", "panic: runtime error: invalid memory address or nil pointer dereference"},
		{"Rust", old + "thread 'main' panicked at src/main.rs:2:5:\nno camera\nnote: run with `RUST_BACKTRACE=1` environment variable to display a backtrace\n", "no camera"},
		{"Python", old + "Traceback (most recent call last):\n  File \"/s/a/nav.py\", line 1, in <module>\n    import numpy\nModuleNotFoundError: No module named 'numpy'\n", "ModuleNotFoundError: No module named 'numpy'"},
		{"C++", old + "terminate called after throwing an instance of 'std::runtime_error'\n  what():  no camera\nAborted (core dumped)\n", "no camera"},
		{"Node.js", old + "node:internal/modules/cjs/loader:1078\n  throw err;\n  ^\n\nError: Cannot find module 'x'\n    at Module._load (node:internal:922:27)\n    at node:internal/main:23:47 {\n  code: 'MODULE_NOT_FOUND',\n  requireStack: []\n}\n\nNode.js v18.19.0\n", "Error: Cannot find module 'x'"},
		{"Java", old + "Exception in thread \"main\" java.lang.IllegalStateException: no camera\n\tat Nav.main(Nav.java:3)\n", "Exception in thread \"main\" java.lang.IllegalStateException: no camera"},
		{"nothing but a trace", old + "  indented\n  all of it\n", "all of it"},
		{"long", old + strings.Repeat("ä", MaxLine), strings.Repeat("ä", MaxLine/2)},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(path, []byte(c.log), 0o600))
			got, err := SummarizeLog(path, int64(len(old)), "/s/a", nil)
			require.NoError(t, err)
			require.Equal(t, c.want, got)
			require.True(t, utf8.ValidString(got) && len(got) <= MaxLine)
		})
	}
	got, err := SummarizeLog(filepath.Join(t.TempDir(), "none"), 0, "/s/a", nil)
	require.NoError(t, err)
	require.Empty(t, got)
	_, err = SummarizeLog(t.TempDir(), 0, "/s/a", nil)
	require.Error(t, err)
}
