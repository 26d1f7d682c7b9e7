package setup

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAReadOnlyDiskIsNamedWithTheCommandThatHelps(t *testing.T) {
	m := Machine{Root: t.TempDir()}
	require.NoError(t, os.MkdirAll(m.Path("/run/systemd/system"), 0o755))
	require.NoError(t, os.Mkdir(m.Path("/etc"), 0o755))
	if err := syscall.Mount("none", m.Path("/etc"), "tmpfs", syscall.MS_RDONLY, ""); err != nil {
		t.Skipf("only root can mount: %v", err)
	}
	defer func() { require.NoError(t, syscall.Unmount(m.Path("/etc"), 0)) }()
	require.ErrorContains(t, m.CheckCanChange("starling join i.json --service"),
		"/etc/starling is on a read-only file system; next: sudo mount -o remount,rw "+m.Path("/etc")+" && sudo starling join i.json --service")
}
