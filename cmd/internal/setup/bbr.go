package setup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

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
