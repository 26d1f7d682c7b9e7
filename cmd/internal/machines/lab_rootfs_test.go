//go:build linux

package machines

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// The shared root file system is a minimal Debian with podman and a user who may use sudo. dpkg
// skips fsync, because the tree is only a cache.
const (
	defaultRelease = "bookworm"
	packages       = "systemd,systemd-sysv,dbus,procps,iproute2,iputils-ping,sudo"
	makeTree       = `
mkdir -p "$3/etc/dpkg/dpkg.cfg.d"
echo force-unsafe-io >"$3/etc/dpkg/dpkg.cfg.d/unsafe-io"
debootstrap --variant=minbase --include="$1" "$2" "$3" $4
chroot "$3" apt-get update -qq
chroot "$3" apt-get install -y -qq --no-install-recommends podman runc podman-compose containernetworking-plugins iptables busybox-static $5
rm -f "$3"/etc/systemd/system/*.wants/podman* "$3"/etc/systemd/system/*.wants/cni-* "$3"/var/lib/apt/lists/*_*
chroot "$3" useradd --create-home --shell /bin/bash user
echo 'user ALL=(ALL) NOPASSWD: ALL' >"$3/etc/sudoers.d/user"
rm -f "$3"/etc/machine-id "$3"/var/cache/apt/archives/*.deb
`
)

// moreEnv lists additional packages, which are installed in a separate root file system.
const moreEnv = "STARLING_MACHINES_WITH"

// releaseEnv selects another Debian release, which gets a separate root file system.
const releaseEnv = "STARLING_MACHINES_DEBIAN"

// debian returns the path of the cached root file system, creating it if needed.
func debian(cache string) (string, error) {
	lock, err := os.OpenFile(filepath.Join(cache, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return "", err
	}
	defer lock.Close() // also releases the lock
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("wait for another run: %w", err)
	}
	release := cmp.Or(os.Getenv(releaseEnv), defaultRelease)
	recipe := sha256.Sum256([]byte(release + packages + makeTree + os.Getenv(moreEnv)))
	tree := filepath.Join(cache, fmt.Sprintf("%s-%x", release, recipe[:4]))
	if _, err := os.Stat(tree); err == nil || !errors.Is(err, fs.ErrNotExist) {
		return tree, err
	}
	fmt.Printf("makes a Debian tree in %s, once; that takes some minutes\n", tree)
	half := tree + ".part"
	if err := os.RemoveAll(half); err != nil {
		return "", err
	}
	cmd := exec.Command("sh", "-ec", makeTree, "sh", packages, release, half, mirror(), os.Getenv(moreEnv))
	cmd.Env = append(cmd.Environ(), "TMPDIR=/tmp")                            // the directory of this process does not exist in the chroot
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS} // its mounts disappear when it exits
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("make a Debian tree: %w\n%s", err, out)
	}
	return tree, os.Rename(half, tree)
}

// mirror returns the Debian mirror that the host's apt uses. If it is unknown, the result is empty
// and debootstrap uses its default.
func mirror() string {
	out, err := exec.Command("apt-get", "indextargets", "--format", "$(RELEASE) $(REPO_URI)", "Created-By: Packages").Output()
	if err != nil {
		return "" // not every system with debootstrap has apt
	}
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); len(f) == 2 && f[0] == defaultRelease {
			return f[1]
		}
	}
	return ""
}
