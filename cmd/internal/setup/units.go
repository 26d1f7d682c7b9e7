package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node/config"
	"github.com/starling-swarm/starling/node/install"
)

// unitMark is the header of unit files written by join --service. Do not reword it: all versions
// recognize their own files by this text.
const unitMark = "# Written by starling join --service, which replaces it. For changes: systemctl edit "

// unitText returns the node's unit, which runs argv. The unit's KillMode and OOMPolicy let the
// robot's program outlive the node. systemd starts the node without waiting for a network, and
// restarts it without limit. The remaining arguments are extra lines for the Service section.
func unitText(argv []string, more ...string) string {
	return `[Unit]
Description=Starling node (peer-to-peer OTA updates)
Documentation=man:starlingd(8)
Wants=` + BBRUnit + `
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=` + unitCommand(argv) + `
Restart=always
RestartSec=5
WatchdogSec=2min
KillMode=process
OOMPolicy=continue
` + strings.Join(more, "") + `
[Install]
WantedBy=multi-user.target
`
}

// freezeUnitText returns the unit of the freeze service, which listens for "starling freeze". argv
// is the node's command line. The unit does not depend on the node's unit.
func freezeUnitText(argv []string, more ...string) string {
	return `[Unit]
Description=Starling freeze service (freezes updates; not a safety function)
Documentation=man:starling-freeze(1)
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=` + unitCommand(argv) + ` --freeze-service
Environment=GOMAXPROCS=1
Restart=always
RestartSec=2
WatchdogSec=30
` + strings.Join(more, "") + `
[Install]
WantedBy=multi-user.target
`
}

// Units returns the texts of all units by name. confined is the result of Sandbox, or nil. sysctls
// is the path of TCPSysctls.
func Units(argv, confined []string, sysctls string) map[string]string {
	return map[string]string{
		NodeUnit:   unitText(argv, confined...),
		freezeUnit: freezeUnitText(argv, confined...),
		BBRUnit:    bbrUnitText(sysctls),
	}
}

func unitCommand(argv []string) string {
	return strings.Join(lists.Map(argv, unitWord), " ")
}

// sandbox drops the privileges that the node does not need. It does not apply to programs, probes
// and scripts, because PID 1 starts them. These settings are omitted on purpose:
//   - PrivateDevices and ProtectClock act on the cgroup, which may contain a program that an older
//     node started.
//   - PrivateTmp, ProtectHome and ProtectProc hide paths that robot.yaml may name for slots and probes.
//   - SystemCallArchitectures would keep a 32-bit node from running on a 64-bit system.
//
// Blocked system calls fail with ENOSYS, so that Go uses its fallback for a new call that systemd
// does not know.
const sandbox = `OOMScoreAdjust=-900
NoNewPrivileges=yes
CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_KILL CAP_SYS_PTRACE CAP_NET_BIND_SERVICE
ProtectSystem=full
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
LockPersonality=yes
MemoryDenyWriteExecute=yes
SystemCallFilter=@system-service
SystemCallFilter=~@resources
SystemCallErrorNumber=ENOSYS
`

// CheckSystemd returns an error if the node cannot start its programs through systemd.
func (m Machine) CheckSystemd(ctx context.Context) error {
	if m.Path(unitDir) != unitDir { // PID 1 does not read units below a test root
		return nil
	}
	return install.CheckSystemd(ctx)
}

// Sandbox returns the unit's sandbox settings, with write access to the directories that cfg needs.
func Sandbox(cfg *config.Config) []string {
	folders := []string{filepath.Dir(ConfigFile), unitDir, cfg.Dir, filepath.Dir(cfg.API)}
	for _, c := range cfg.Components {
		folders = append(folders, c.Dir)
	}
	slices.Sort(folders)
	lines, last := []string{sandbox}, "-"
	for _, dir := range folders {
		top, _, _ := strings.Cut(strings.TrimPrefix(dir, "/"), "/")
		if slices.Contains([]string{"usr", "etc", "boot", "efi"}, top) && !strings.HasPrefix(dir+"/", last+"/") {
			lines, last = append(lines, "ReadWritePaths="+unitWord("-"+dir)+"\n"), dir
		}
	}
	return lines
}

// unitWord quotes a word for a unit file (systemd.service(5), systemd.unit(5)).
func unitWord(w string) string {
	w = strings.NewReplacer("%", "%%", "$", "$$", `\`, `\\`, `"`, `\"`).Replace(w)
	if w == "" || strings.ContainsAny(w, " \t';") {
		return `"` + w + `"`
	}
	return w
}

// Command returns the command line for the node's unit. It prefers a starlingd next to this
// program, then a starlingd on PATH, and finally this program itself. If the selected program is in
// a temporary location, Command first copies it to a permanent location.
func (m Machine) Command() ([]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the starling executable: %w", err)
	}
	if self, err = filepath.EvalSymlinks(self); err != nil {
		return nil, fmt.Errorf("find the starling executable: %w", err)
	}
	argv := []string{filepath.Join(filepath.Dir(self), "starlingd")}
	if _, err := exec.LookPath(argv[0]); err != nil {
		if argv[0], err = exec.LookPath("starlingd"); err != nil {
			argv = []string{self, "agent"}
		}
	}
	if argv[0], err = m.installedPath(argv[0]); err != nil {
		return nil, err
	}
	return append(argv, "--config", m.Path(ConfigFile)), nil
}

// temporaryDirs are directories whose contents may disappear: temporary files, home directories and
// removable media.
var temporaryDirs = []string{"/tmp", "/var/tmp", "/dev/shm", "/run", "/home", "/root", "/media", "/mnt"}

// installedPath returns a permanent path for the program at path. If path is temporary or cannot be
// used in a unit file, installedPath copies the program to /usr/local/bin.
func (m Machine) installedPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("find %s: %w", path, err)
	}
	stays := !strings.ContainsAny(path, `'"\$`) // systemd rejects these in a program's path
	for _, dir := range append([]string{filepath.Clean(os.TempDir())}, temporaryDirs...) {
		stays = stays && !strings.HasPrefix(path, dir+"/")
	}
	if stays {
		return path, nil
	}
	to := filepath.Join(m.Path(programDir), filepath.Base(path))
	data, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("copy %s to %s: %w", path, to, err)
	}
	if old, err := os.ReadFile(to); err == nil && bytes.Equal(old, data) {
		return to, nil
	}
	if err := errors.Join(durable.MkdirAll(filepath.Dir(to), 0o755), safefile.Write(to, data, 0o755)); err != nil {
		return "", fmt.Errorf("copy %s to %s: %w", path, to, err)
	}
	return to, nil
}

// WriteUnit installs a unit file. If the package provides an identical unit, WriteUnit uses the
// packaged unit instead, so that package upgrades keep the unit up to date. An existing
// hand-written unit is backed up first, and the path of the backup is returned.
func (m Machine) WriteUnit(name, text string) (kept string, err error) {
	path := m.Path(filepath.Join(unitDir, name))
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read the unit: %w", err)
	}
	if len(old) > 0 && !bytes.HasPrefix(old, []byte(unitMark)) {
		kept = path + ".before"
		if err := safefile.Write(kept, old, 0o644); err != nil {
			return "", fmt.Errorf("back up the existing unit: %w", err)
		}
	}
	if packaged, err := os.ReadFile(m.Path(filepath.Join(PackageUnitDir, name))); err == nil && string(packaged) == text {
		return kept, m.usePackaged(name)
	}
	return kept, safefile.Write(path, []byte(unitMark+name+"\n"+text), 0o644)
}

// usePackaged removes the unit file that overrides the packaged unit. Before that, it atomically
// points the symlink that enables the unit at the packaged unit, so that an enabled unit stays
// enabled throughout.
func (m Machine) usePackaged(name string) error {
	wants := m.Path(filepath.Join(unitDir, "multi-user.target.wants"))
	if link, next := filepath.Join(wants, name), filepath.Join(wants, "."+name); !safefile.Missing(link) {
		if err := errors.Join(os.RemoveAll(next), os.Symlink(filepath.Join(PackageUnitDir, name), next), os.Rename(next, link), durable.SyncDir(wants)); err != nil {
			return err
		}
	}
	return os.RemoveAll(m.Path(filepath.Join(unitDir, name)))
}

const (
	// BBRUnit allows BBR congestion control at each boot.
	BBRUnit = "starling-bbr.service"
	// TCPSysctls is the directory of the kernel's TCP settings.
	TCPSysctls = "/proc/sys/net/ipv4"
)

// bbrScript loads BBR and adds it to the congestion controls that unprivileged processes may select.
// $1 is TCPSysctls. The setting belongs to the whole kernel, so a container leaves it alone. Where BBR
// cannot be allowed, the script logs a warning ("<4>") and succeeds, because Starling works without it.
//
// It becomes one single-quoted word of the unit: each line must be a complete command that ends in a
// semicolon, and must contain no single quote, backslash or percent sign.
const bbrScript = `allowed="$1/tcp_allowed_congestion_control";
skip() { echo "<4>cannot allow BBR: $1. Transfers over lossy links will be slower."; exit 0; };
if grep -qsw bbr "$allowed"; then echo "BBR is already allowed"; exit 0; fi;
if systemd-detect-virt --quiet --container; then skip "this is a container; allow BBR on its host"; fi;
grep -qsw bbr "$1/tcp_available_congestion_control" || modprobe tcp_bbr || skip "the module tcp_bbr did not load; install a kernel that has it";
list=$(cat "$allowed") && echo "$list bbr" >"$allowed" || skip "$allowed is not writable";
echo "BBR is now allowed";`

// bbrUnitText returns the unit that runs bbrScript. The script needs its own unit because it cannot
// run in the node's sandbox. The node's unit starts this unit through Wants=. For laptops, the
// package also starts it at boot. The script is inline, so that the unit works with any version of
// Starling's programs.
func bbrUnitText(sysctls string) string {
	script := strings.NewReplacer("$", "$$", "\n", " \\\n  ").Replace(bbrScript)
	return `[Unit]
Description=Starling: allow BBR congestion control for unprivileged processes
Documentation=man:starlingd(8)
Before=` + NodeUnit + `
StartLimitIntervalSec=0

[Service]
Type=oneshot
ExecStart=/bin/sh -c '` + script + `' sh ` + unitWord(sysctls) + `
SyslogIdentifier=starling-bbr
TimeoutStartSec=10
NoNewPrivileges=yes
CapabilityBoundingSet=CAP_NET_ADMIN CAP_SYS_MODULE
`
}

// Masked reports whether the administrator has turned a unit off with systemctl mask.
func (m Machine) Masked(unit string) bool {
	to, err := os.Readlink(m.Path(filepath.Join(unitDir, unit)))
	return err == nil && to == os.DevNull
}

// AllowsBBR reports whether unprivileged processes may select BBR. Some containers hide the setting.
func (m Machine) AllowsBBR() bool {
	list, err := os.ReadFile(m.Path(TCPSysctls + "/tcp_allowed_congestion_control"))
	return err == nil && slices.Contains(strings.Fields(string(list)), "bbr")
}
