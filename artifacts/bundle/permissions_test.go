package bundle_test

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

// niceAndRaw is the attribute that setcap cap_sys_nice,cap_net_raw+ep writes.
const niceAndRaw = "\x01\x00\x00\x02\x00\x20\x80\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"

func TestLostCapabilitiesCauseAWarning(t *testing.T) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range []string{"run", "bin/can"} {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: 1, PAXRecords: map[string]string{"SCHILY.xattr.security.capability": niceAndRaw}}))
		_, err := w.Write([]byte("x"))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	paths := map[string]string{"tar": writeFile(t, "a.tar", b.Bytes())}

	dir := writeTree(t, map[string]string{"run": "x", "bin/can": "x"})
	for _, name := range []string{"run", "bin/can"} {
		file := filepath.Join(dir, name)
		require.NoError(t, os.Chmod(file, 0o755))
		if err := unix.Setxattr(file, "security.capability", []byte(niceAndRaw), 0); err != nil {
			t.Logf("the directory is left out: only root may give capabilities, on file systems with attributes: %v", err)
			dir = ""
			break
		}
	}
	if dir != "" {
		paths["directory"] = dir
	}
	for name, path := range paths {
		t.Run(name, func(t *testing.T) {
			f, err := bundle.Examine(path, bundle.Reading{})
			require.NoError(t, err)
			require.Len(t, f.Odd, 1)
			require.True(t, f.Odd[0].Fails)
			require.Contains(t, f.Odd[0].Name, "bin/can")
			require.Contains(t, f.Odd[0].What, "(CAP_NET_RAW CAP_SYS_NICE), which a release does not preserve (and 1 more")
			require.Contains(t, f.Odd[0].Advice, "AmbientCapabilities=CAP_NET_RAW CAP_SYS_NICE")
		})
	}
}

// An image keeps no owners. There is a warning if the owners differ, because they then matter.
func TestMixedFileOwnersCauseAWarning(t *testing.T) {
	packed := func(users ...int) string {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for i, user := range users {
			require.NoError(t, w.WriteHeader(&tar.Header{Name: string(rune('a' + i)), Mode: 0o644, Uid: user}))
		}
		require.NoError(t, w.Close())
		return writeFile(t, "a.tar", b.Bytes())
	}
	f, err := bundle.Examine(packed(1000, 1000), bundle.Reading{})
	require.NoError(t, err)
	require.Empty(t, f.Odd)
	f, err = bundle.Examine(packed(0, 33, 0), bundle.Reading{})
	require.NoError(t, err)
	require.Len(t, f.Odd, 1)
	require.Contains(t, f.Warnings[0], ":b: is owned by user 33 while other files are owned by user 0, but a release does not preserve owners")
	f, err = bundle.Examine(packed(1000, 0, 1000), bundle.Reading{})
	require.NoError(t, err)
	require.Contains(t, f.Warnings[0], ":b: is owned by user 0 ", "the exception is named")
}

func TestTheOwnerOfALinksTargetDoesNotMatter(t *testing.T) {
	dir := writeTree(t, map[string]string{"main.py": "x"})
	if os.Getuid() == 0 {
		require.NoError(t, os.Chown(filepath.Join(dir, "main.py"), 1000, 1000))
	}
	require.NoError(t, os.Symlink("/bin/sh", filepath.Join(dir, "python3")))
	f, err := bundle.Examine(dir, bundle.Reading{FollowLinks: true})
	require.NoError(t, err)
	require.NotNil(t, f.File("python3"))
	require.Empty(t, f.Odd)
}

// Only the lost modes that matter cause a warning.
func TestLostFileModesCauseAWarning(t *testing.T) {
	dir := writeTree(t, map[string]string{"etc/password": "x", "tmp/x": "x"})
	require.NoError(t, os.Chmod(filepath.Join(dir, "etc/password"), 0o600))
	require.NoError(t, os.Chmod(filepath.Join(dir, "tmp"), 0o777|os.ModeSticky))
	f, err := bundle.Examine(dir, bundle.Reading{})
	require.NoError(t, err)
	require.Len(t, f.Odd, 2)
	require.Contains(t, f.Warnings[0], "tmp: has a setuid, setgid or sticky bit")
	require.Contains(t, f.Warnings[1], "etc/password: is private on this machine, but will be world-readable")

	require.NoError(t, os.Chmod(filepath.Join(dir, "tmp"), 0o755))
	require.NoError(t, os.Chmod(filepath.Join(dir, "tmp/x"), 0o600))
	f, err = bundle.Examine(dir, bundle.Reading{})
	require.NoError(t, err)
	require.Empty(t, f.Odd, "it is the umask's")
}
