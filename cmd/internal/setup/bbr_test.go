package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/cmd/internal/safefile"
)

// The script runs against files in a temporary directory, with a PATH that has no real modprobe.
func TestTheBBRUnitAddsBBROrWarns(t *testing.T) {
	const allowed, available = "tcp_allowed_congestion_control", "tcp_available_congestion_control"
	_, script, _ := strings.Cut(bbrUnitText(TCPSysctls), "ExecStart=/bin/sh -c '")
	script, _, _ = strings.Cut(script, "'")
	script = strings.NewReplacer("\\\n", " ", "$$", "$").Replace(script) // as systemd reads it
	require.NotRegexp(t, `[\\%\n]`, script)

	for name, c := range map[string]struct {
		allowed, available            string
		container, noModule, noSysctl bool
		want, logs                    string
		loads                         bool
	}{
		"stock host":      {allowed: "reno cubic", available: "reno cubic", want: "reno cubic bbr", loads: true, logs: "^BBR is now allowed"},
		"built in":        {allowed: "reno vegas", available: "reno vegas bbr", want: "reno vegas bbr", logs: "^BBR is now allowed"},
		"similar name":    {allowed: "reno bbr2", available: "reno bbr2", want: "reno bbr2 bbr", loads: true, logs: "^BBR is now allowed"},
		"already allowed": {allowed: "reno bbr cubic", want: "reno bbr cubic", logs: "^BBR is already allowed"},
		"no module":       {allowed: "reno cubic", noModule: true, want: "reno cubic", loads: true, logs: "^<4>.*tcp_bbr did not load"},
		"container":       {allowed: "reno cubic", container: true, want: "reno cubic", logs: "^<4>.*this is a container"},
		"not writable":    {available: "reno bbr", noSysctl: true, logs: "^<4>.*is not writable"},
	} {
		t.Run(name, func(t *testing.T) {
			exit := map[bool]string{true: "exit 0\n", false: "exit 1\n"}
			files := fstest.MapFS{
				allowed:                   {Data: []byte(c.allowed + "\n")},
				available:                 {Data: []byte(c.available + "\n")},
				"bin/modprobe":            {Data: []byte("#!/bin/sh\n: >\"loaded-$1\"\n" + exit[!c.noModule]), Mode: 0o755},
				"bin/systemd-detect-virt": {Data: []byte("#!/bin/sh\n" + exit[c.container]), Mode: 0o755},
			}
			if c.noSysctl {
				files[allowed] = &fstest.MapFile{Mode: os.ModeDir} // not even root can write to it
			}
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, files))
			for _, tool := range []string{"grep", "cat"} {
				path, err := exec.LookPath(tool)
				require.NoError(t, err)
				require.NoError(t, os.Symlink(path, filepath.Join(dir, "bin", tool)))
			}
			cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", script, "sh", dir)
			cmd.Dir, cmd.Env = dir, []string{"PATH=" + filepath.Join(dir, "bin")}
			out, err := cmd.Output()
			require.NoError(t, err)
			require.Regexp(t, c.logs, string(out))
			require.Equal(t, c.loads, !safefile.Missing(filepath.Join(dir, "loaded-tcp_bbr")))
			if !c.noSysctl {
				got, err := os.ReadFile(filepath.Join(dir, allowed))
				require.NoError(t, err)
				require.Equal(t, c.want+"\n", string(got))
			}
		})
	}
}
