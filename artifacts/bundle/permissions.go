package bundle

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io/fs"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/manifest"
)

// capabilityXattr is the extended attribute for file capabilities (capabilities(7), "File
// capabilities"). capabilityRecord is the PAX record in which tar stores it.
const (
	capabilityXattr  = "security.capability"
	capabilityRecord = "SCHILY.xattr." + capabilityXattr
)

// capabilityNames is indexed by capability number (linux/capability.h).
var capabilityNames = strings.Fields(`CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE
	NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN
	SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG
	WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE`)

// capabilitiesIn returns the permitted capabilities in a file's capability attribute, in systemd's
// notation: "CAP_NET_RAW CAP_SYS_NICE". The attribute starts with one word that holds the version
// and flags. The low halves of the permitted set and of the inheritable set follow, and then the
// high halves of both sets.
func capabilitiesIn(attribute []byte) string {
	if len(attribute) < 12 {
		return ""
	}
	set := uint64(binary.LittleEndian.Uint32(attribute[4:]))
	if len(attribute) >= 20 {
		set |= uint64(binary.LittleEndian.Uint32(attribute[12:])) << 32
	}
	var out []string
	for ; set != 0; set &= set - 1 {
		n := bits.TrailingZeros64(set)
		name := fmt.Sprint(n)
		if n < len(capabilityNames) {
			name = capabilityNames[n]
		}
		out = append(out, "CAP_"+name)
	}
	return strings.Join(out, " ")
}

// capabilities returns the capabilities of a file, or "".
func (t *tree) capabilities(e *manifest.Entry) string {
	switch s := t.from.(type) {
	case *archiveSource:
		return capabilitiesIn([]byte(s.entries[e.Path].capability))
	case *directorySource:
		value := make([]byte, 64)
		n, err := unix.Getxattr(t.displayPath(e.Path), capabilityXattr, value)
		if err != nil { // no capabilities, or no extended attributes on this file system
			return ""
		}
		return capabilitiesIn(value[:n])
	}
	return ""
}

// warnCapabilities warns about files with capabilities, once for each distinct set.
func (w *warnings) warnCapabilities(t *tree) {
	for _, set := range slices.Sorted(maps.Keys(w.withCapabilities)) {
		// In a root file system, capabilities belong to system tools, as set-id bits do.
		w.add(Warning{Name: w.withCapabilities[set][0], Fails: !t.system, What: fmt.Sprintf("has file capabilities (%s), which a release does not preserve%s", set, andMore(w.withCapabilities[set])),
			Advice: "grant the capabilities in the program's systemd unit: AmbientCapabilities=" + set})
	}
}

// andMore returns the ending for a warning that mentions the first of several names. The ending has
// the form " (and 3 more: b, c, d)", and lists only the first few of the remaining names. If there
// is only one name, andMore returns "".
func andMore(names []string) string {
	if len(names) == 1 {
		return ""
	}
	return fmt.Sprintf(" (and %d more: %s)", len(names)-1, strings.Join(names[1:min(len(names), shownNames)], ", "))
}

// modes collects the permissions and owners of a tree that its image does not preserve.
type modes struct {
	dirs    []string      // directories with set-id or sticky bits
	private []string      // files that are not world-readable
	public  int           // number of world-readable files
	owners  map[int]owned // by user ID
}

// owned describes the files of one owner.
type owned struct {
	first string
	count int
}

// own records the owner of a file.
func (m *modes) own(p string, user int) {
	if m.owners == nil {
		m.owners = map[int]owned{}
	}
	o := m.owners[user]
	m.owners[user] = owned{cmp.Or(o.first, p), o.count + 1}
}

func (m *modes) add(p string, mode fs.FileMode) {
	switch {
	case mode.IsDir() && mode&(fs.ModeSetuid|fs.ModeSetgid|fs.ModeSticky) != 0:
		m.dirs = append(m.dirs, p)
	case mode.IsRegular() && mode&0o004 == 0:
		m.private = append(m.private, p)
	case mode.IsRegular():
		m.public++
	}
}

// warnModes warns about file permissions and owners that the image does not preserve. This includes
// files that are private on this machine but will be world-readable on robots. If no file in the
// tree is world-readable, the warning about private files is omitted, because the files are then
// private only as a result of the builder's umask.
func (w *warnings) warnModes(t *tree) {
	if o := t.modes.owners; len(o) > 1 {
		users := slices.SortedFunc(maps.Keys(o), func(a, b int) int { return cmp.Or(o[b].count-o[a].count, a-b) }) // the usual owner first
		w.warn(t.displayPath(o[users[1]].first), fmt.Sprintf("is owned by user %d while other files are owned by user %d, but a release does not preserve owners", users[1], users[0]),
			"on robots, the user that runs starlingd owns all files, and the program should write only to $STARLING_DATA")
	}
	if n := t.modes.dirs; len(n) > 0 {
		w.warn(t.displayPath(n[0]), "has a setuid, setgid or sticky bit, which a release does not preserve"+andMore(n), "have the program create such directories in $STARLING_DATA at startup")
	}
	if n := t.modes.private; len(n) > 0 && t.modes.public > 0 {
		w.warn(t.displayPath(n[0]), "is private on this machine, but will be world-readable on robots"+andMore(n), "keep secrets in the robot's own configuration")
	}
}
