package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/node/internal/machine/localfs"
)

// maxSocketPath is the longest path of a Unix socket that all supported systems allow.
const maxSocketPath = 103

// systemctlTimeout limits the query for a component's unit.
const systemctlTimeout = 5 * time.Second

// A machineCheck finds settings that are well-formed, but that the daemon would reject or ignore on
// this machine. Check rejects them. The daemon runs Check too, and shows the result in its status.
type machineCheck struct {
	*Config
	faults faults
	notes  []string // warnings
}

func (c *Config) checkMachine() (faults, []string) {
	m := &machineCheck{Config: c}
	m.checkListeners()
	m.checkInterfaces()
	m.checkAPI()
	if u, err := url.Parse(c.Alerts.Webhook); err == nil && u.Port() != "" { // Config.faults reports the error
		if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
			m.bad("alerts/webhook", "invalid port %s: expected a number from 1 to 65535", u.Port())
		}
	}
	if w := c.countWarning(); w != "" {
		m.warn("components", "%s", w)
	}
	m.checkDir("dir", c.Dir)
	if disk := localfs.Size(nearestExisting(c.Dir)); disk > 0 && uint64(c.Reserve) >= disk {
		m.bad("reserve", "%s reserves the whole disk, so no release could be downloaded: set a smaller value", c.Reserve)
	}
	for i, s := range c.Measure.Sources {
		m.checkCommand(fmt.Sprintf("measure/sources/%d/exec", i), s.Exec)
		m.checkTimeout(fmt.Sprintf("measure/sources/%d/timeout", i), s.Timeout)
	}
	dirs := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(c.Components)) {
		comp, at := c.Components[name], "components/"+name+"/"
		if c.Base {
			break
		}
		m.checkIgnoredKeys(at, &comp)
		m.checkProgram(at, &comp)
		if other, taken := dirs[comp.Dir]; taken && (comp.Driver == "exec" && c.Components[other].Driver == "exec" || filepath.Base(comp.Dir) == other) {
			m.bad(at+"dir", "component %s uses this directory too: give each component its own directory", other)
		}
		dirs[comp.Dir] = name
	}
	return m.faults, m.notes
}

// bad records a fault. Its text starts with the key.
func (m *machineCheck) bad(at, format string, args ...any) {
	m.faults.bad(at, "%s: %s", strings.ReplaceAll(at, "/", "."), fmt.Sprintf(format, args...))
}

func (m *machineCheck) warn(at, format string, args ...any) {
	m.notes = append(m.notes, fmt.Sprintf("warning: %s: %s", strings.ReplaceAll(at, "/", "."), fmt.Sprintf(format, args...)))
}

func (m *machineCheck) checkListeners() {
	type listener struct {
		at, host string
		port     int
	}
	addrs := [][2]string{{"listen/gossip", m.Listen.Gossip}, {"listen/bulk", m.Listen.Bulk}, {"listen/control", m.Listen.Control}}
	if m.Scraped.Enabled {
		addrs = append(addrs, [2]string{"prometheus/listen", m.Scraped.Address()})
	}
	anyHost := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	var seen []listener
	for _, a := range addrs {
		host, service, err := net.SplitHostPort(a[1])
		if err != nil {
			continue // Config.faults reports it
		}
		l := listener{at: a[0], host: host}
		if l.port, err = net.LookupPort("tcp", service); err != nil || service == "" {
			m.bad(l.at, "invalid port %q: expected a number from 0 to 65535", service)
			continue
		}
		for _, other := range seen {
			if l.port != 0 && l.port == other.port && (host == other.host || anyHost(host) || anyHost(other.host)) {
				m.bad(l.at, "port %d is also used by %s: choose another port", l.port, strings.ReplaceAll(other.at, "/", "."))
			}
		}
		seen = append(seen, l)
		if anyHost(host) {
			continue
		}
		if probe, err := net.Listen("tcp", net.JoinHostPort(host, "0")); err != nil {
			m.bad(l.at, "cannot listen on %s (%v): use an address of this machine, or \":%d\" for all of them", host, errors.Unwrap(err), l.port)
		} else {
			_ = probe.Close()
		}
	}
	if ip, err := netip.ParseAddr(m.Advertise); m.Advertise != "" && (err != nil || ip.IsUnspecified() || ip.IsMulticast()) {
		m.bad("advertise", "%q: expected the IP address at which other members reach this machine, without a port", m.Advertise)
	}
}

// checkInterfaces accepts a missing interface if another one exists, because it may be unplugged.
func (m *machineCheck) checkInterfaces() {
	missing := missingInterfaces(m.Transfer.Interfaces)
	report := m.warn
	if len(missing) == len(m.Transfer.Interfaces) {
		report = m.bad
	}
	if len(missing) > 0 {
		report("transfer/interfaces", "this machine has no interface %s; \"ip link\" lists its interfaces", strings.Join(missing, " or "))
	}
	if missing := missingInterfaces(m.Network.Metered.Interfaces()); len(missing) > 0 { // a modem's interface may exist only while it is connected
		m.warn("network/metered", "this machine has no interface %s now; \"ip link\" lists its interfaces", strings.Join(missing, " or "))
	}
}

func missingInterfaces(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, err := net.InterfaceByName(name)
		return err == nil || name == ""
	})
}

func (m *machineCheck) checkAPI() {
	path := strings.TrimPrefix(m.API, "unix:")
	if len(path) > maxSocketPath {
		m.bad("api", "the socket path is %d bytes long and the limit is %d: set a shorter path, such as api: /run/starling.sock", len(path), maxSocketPath)
	} else if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSocket || errors.Is(err, unix.ENOTDIR) && filepath.Dir(path) != m.Dir {
		m.bad("api", "cannot create a socket at %s, because a file blocks that path: move the file, or set another path", path)
	}
	if _, err := user.LookupGroup(m.APIGroup); m.APIGroup != "" && err != nil {
		m.bad("api_group", "group %s does not exist: sudo groupadd --system %s", m.APIGroup, human.ShellQuote(m.APIGroup))
	}
}

// nearestExisting returns dir, or its nearest ancestor that exists.
func nearestExisting(dir string) string {
	for !exists(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// checkDir checks that dir exists or can be created.
func (m *machineCheck) checkDir(at, dir string) {
	dir = nearestExisting(dir)
	switch info, err := os.Stat(dir); {
	case err != nil:
	case !info.IsDir():
		m.bad(at, "%s is a file: expected a directory", dir)
	case errors.Is(unix.Access(dir, unix.W_OK), unix.EROFS):
		m.bad(at, "%s is on a read-only file system: remount it, or choose a writable directory", dir)
	case unix.Access(dir, unix.W_OK) != nil:
		m.warn(at, "this user cannot write to %s, so the node must run as another user", dir)
	}
}

// checkCommand checks a command that is installed on this machine. It ignores relative paths, which
// name files of a release.
func (m *machineCheck) checkCommand(at string, argv []string) {
	if len(argv) == 0 || strings.Contains(argv[0], "/") && !filepath.IsAbs(argv[0]) {
		return
	}
	if _, err := exec.LookPath(argv[0]); err != nil {
		m.bad(at, "cannot run %q (%v): install it, make it executable, or correct the path", argv[0], errors.Unwrap(err))
	}
}

// checkTimeout rejects a timeout that ends before a command or a request can finish.
func (m *machineCheck) checkTimeout(at string, d time.Duration) {
	if d > 0 && d < time.Millisecond {
		m.bad(at, "%s is too short for any response: expected at least 1ms, such as 5s", d)
	}
}

// checkIgnoredKeys rejects keys that have no effect with the component's driver.
func (m *machineCheck) checkIgnoredKeys(at string, c *Component) {
	driver, own := "driver "+c.Driver, c.Driver == "dirslot" && c.Unit == ""
	if c.Driver == "dirslot" && c.Unit != "" {
		driver = "a unit"
	}
	for _, key := range []struct {
		name    string
		ignored bool
	}{
		{"run", len(c.Run) > 0 && !own && c.Driver != "data"}, // Component.faults reports driver data
		{"unit", c.Unit != "" && c.Driver == "exec"},
		{"script", c.Script != "" && c.Driver != "exec"},
		{"container", (c.Container.Engine != "" || len(c.Container.Options) > 0) && !own},
		{"stop_signal", c.StopSignal != "" && c.Driver == "data"},
	} {
		if key.ignored {
			m.bad(at+key.name, "this key has no effect with %s: remove it", driver)
		}
	}
	if c.Grace != defaultGrace && !own && c.Driver != "data" {
		m.warn(at+"grace", "this key has no effect with %s, which has its own stop timeout", driver)
	}
}

func (m *machineCheck) checkProgram(at string, c *Component) {
	existing := nearestExisting(c.Dir)
	if state, _ := filepath.Abs(m.Dir); !strings.HasPrefix(c.Dir, state+"/") {
		m.checkDir(at+"dir", c.Dir)
	}
	if c.Driver != "data" && localfs.NoExec(existing) {
		m.warn(at+"dir", "%s is mounted noexec, so only containers and interpreted scripts can run there", existing)
	}
	if c.Driver == "exec" && c.Script != "" {
		m.checkCommand(at+"script", []string{c.Script})
	}
	if c.Container.Engine != "" {
		m.checkCommand(at+"container/engine", []string{c.Container.Engine})
	}
	if slices.ContainsFunc(c.Container.Options, func(o string) bool { return strings.Contains(o, strings.TrimPrefix(m.API, "unix:")+":") }) {
		m.warn(at+"container/options", "a mount of %s stops working when the node restarts: remove it, and let the program use $STARLING_SOCKET", m.API)
	}
	m.checkCommand(at+"reload", c.Reload)
	for i := range c.Probes {
		m.checkTimeout(fmt.Sprintf("%sprobes/%d/timeout", at, i), c.Probes[i].Timeout)
		if problem := c.Probes[i].expansionProblem(); problem != "" {
			m.bad(fmt.Sprintf("%sprobes/%d/file", at, i), "%s", problem)
		}
	}
	if len(c.Run) > 0 && isUnsplit(c.Run[0]) && !exists(c.Run[0]) {
		m.bad(at+"run", "%s", unsplitCommandProblem(c.Run))
	} else if len(c.Run) > 0 && filepath.IsAbs(c.Run[0]) && !strings.HasPrefix(c.Run[0], c.Dir+"/") {
		if _, err := exec.LookPath(c.Run[0]); err != nil {
			m.warn(at+"run", "cannot run %s on this machine, so only a container release can start", c.Run[0])
		}
	}
	if c.Unit != "" && c.Driver == "dirslot" {
		m.checkUnit(at+"unit", c.Unit)
	}
	if len(c.Service) > 0 && !exists(systemdRuns) {
		m.warn(at+"service", "these properties have no effect, because this machine does not use systemd")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Service)) {
		if !propertyName.MatchString(name) {
			m.bad(at+"service/"+name, "invalid systemd property: expected a name from systemd.exec(5), such as LimitRTPRIO")
		}
	}
	m.checkAccount(at, c)
}

var propertyName = regexp.MustCompile(`^[A-Z][A-Za-z0-9]*$`)

// checkAccount accepts unknown numeric IDs, because a container image may define them.
func (m *machineCheck) checkAccount(at string, c *Component) {
	numeric := func(name string) bool { return strings.Trim(name, "0123456789") == "" }
	if _, err := user.Lookup(c.User); err != nil && !numeric(c.User) {
		m.bad(at+"user", "user %s does not exist: sudo useradd --system %s", c.User, human.ShellQuote(c.User))
	}
	for _, name := range c.Groups {
		if _, err := user.LookupGroup(name); err != nil && !numeric(name) {
			m.bad(at+"groups", "group %s does not exist: sudo groupadd --system %s", name, human.ShellQuote(name))
		}
	}
}

// systemdRuns exists if systemd is the machine's init process (sd_booted(3)).
const systemdRuns = "/run/systemd/system"

func (m *machineCheck) checkUnit(at, unit string) {
	if !exists(systemdRuns) {
		m.bad(at, "cannot start %s, because this machine does not use systemd: remove this key", unit)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), systemctlTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "systemctl", "show", "--property=LoadState", "--", unit)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET=") // otherwise systemctl reports its exit as the daemon's
	out, _ := cmd.Output()                           // if systemd does not respond, the unit may still exist
	switch state := strings.TrimSpace(strings.TrimPrefix(string(out), "LoadState=")); state {
	case "", "loaded":
	case "masked": // the documented way to keep a program stopped
		m.warn(at, "%s is masked, so no release can start: sudo systemctl unmask %s", unit, human.ShellQuote(unit))
	default:
		m.bad(at, "systemd cannot load %s (%s): correct the name, or run: systemctl status %s", unit, state, human.ShellQuote(unit))
	}
}
